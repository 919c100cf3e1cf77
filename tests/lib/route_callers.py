"""States who may use each route, independently of what the server declares. tests/system/host/routes_test.py checks it.

The requests concern the repository team/app in the private namespace "team". The reader, the writer, the owner and the
robot, which is a writer, belong to it. The neighbour owns another namespace. The two keys are the administrator's, with
the scope to pull from the team and with the scope "admin".
"""

import collections

ADMINISTRATOR = {'administrator'}
ADMIN_OR_KEY = ADMINISTRATOR | {'admin key'}
OWNERS = ADMINISTRATOR | {'owner'}
WRITERS = OWNERS | {'writer', 'robot'}
READERS = WRITERS | {'reader', 'pull key'}
MEMBERS = WRITERS | {'reader', 'admin key'}
PEOPLE = OWNERS | {'reader', 'writer', 'neighbour'}
LOGGED_IN = PEOPLE | {'robot', 'pull key', 'admin key'}
EVERYONE = LOGGED_IN | {'anonymous', 'revoked key', 'cache node'}
PROVIDER = 'Only a message of the identity provider counts, so no login of the registry makes a forged one pass.'
LOCAL = 'The route exists only on the admin socket.'

# A row has a query or a body if the handler needs it to reach its own check of the caller.
Row = collections.namedtuple('Row', 'methods path callers query body', defaults=('', None))
H, TEAM = '/v2/_hansa', '/v2/_hansa/namespaces/{namespace}'
PAGES = 'about activity admin cluster compare explore history home image login namespaces user'.split()
ROWS = [
    *(Row('GET', f'/{page}{rest}', EVERYONE) for page in PAGES for rest in ('', '/{*}')),
    *(Row('GET', path, EVERYONE) for path in ('/', '/livez', '/readyz', '/startupz', H + '/assets/{file}')),
    Row('GET', '/metrics', ADMINISTRATOR),
    # Content
    *(
        Row('GET', path, LOGGED_IN)
        for path in ('/v2/', '/v2/_catalog', '/v2/_oci/ext/discover', H + '/vulnerabilities')
    ),
    Row('GET', H + '/vulnerabilities/export', LOGGED_IN),
    Row('GET', '/v2/{name}/tags/list', READERS),
    Row('GET', '/v2/{name}/referrers/{digest}', READERS),
    Row('GET HEAD', '/v2/{name}/manifests/{reference}', READERS),
    Row('PUT', '/v2/{name}/manifests/{reference}', WRITERS),
    Row('DELETE', '/v2/{name}/manifests/{reference}', OWNERS),
    Row('GET HEAD', '/v2/{name}/blobs/{digest}', READERS),
    Row('DELETE', '/v2/{name}/blobs/{digest}', OWNERS),
    Row('POST', '/v2/{name}/blobs/uploads/', WRITERS),
    Row('GET PATCH PUT DELETE', '/v2/{name}/blobs/uploads/{session}', WRITERS),
    Row('POST', '/v2/{name}/_hansa/import-lookup', WRITERS),
    Row('GET', '/v2/{name}/_hansa/scan/{reference}', READERS),
    Row('GET', '/v2/{name}/_hansa/push-mirrors/{reference}', READERS),
    Row('GET POST', '/v2/_zot/ext/search', LOGGED_IN),
    Row('GET', '/v2/_zot/ext/mgmt', EVERYONE),
    Row('GET', H + '/activity', LOGGED_IN),
    Row('GET', H + '/untagged', READERS, query='repository=team/app'),
    Row('GET', H + '/tags', READERS, query='repository=team/app&names=v1'),
    Row(
        'POST', H + '/copies', WRITERS, body={'repository': 'team/app', 'reference': 'v1', 'tag': 'v2', 'dryRun': True}
    ),
    Row('POST', H + '/push-order', OWNERS, body={'repository': 'team/app'}),
    Row('POST', H + '/deletions', OWNERS, body={'repository': 'team/app', 'dryRun': True}),
    Row('POST', H + '/restores', WRITERS, body={'repository': 'team/app', 'tag': 'absent', 'dryRun': True}),
    Row('POST', H + '/purges', OWNERS | ADMIN_OR_KEY, body={'repository': 'team/app', 'all': True, 'dryRun': True}),
    # Logins and the caller's account
    *(Row('GET', path, LOGGED_IN) for path in ('/token', H + '/token', H + '/me', H + '/can-i')),
    Row('GET', '/zot/auth/login', EVERYONE),
    Row('POST', '/zot/auth/logout', EVERYONE),
    Row('GET POST', '/zot/auth/token', LOGGED_IN),
    Row('GET', '/zot/auth/callback/{provider}', PROVIDER, 'code=forged&state=forged'),
    Row('POST', '/zot/auth/backchannel-logout/{provider}', PROVIDER, body='logout_token=forged'),
    Row('GET DELETE', '/zot/auth/sessions', PEOPLE),
    Row('GET POST DELETE', '/zot/auth/apikey', PEOPLE),
    Row('PUT', H + '/me/password', PEOPLE),
    Row('PUT', '/v2/_zot/ext/userprefs', PEOPLE),
    # Namespaces
    Row('GET', H + '/namespaces', LOGGED_IN),
    Row('POST', H + '/namespaces', ADMINISTRATOR),
    Row('POST', H + '/apply', OWNERS, body={'namespaces': [{'name': 'team'}], 'dryRun': True}),
    *(Row('GET', TEAM + rest, MEMBERS) for rest in ('', '/repositories', '/space')),
    Row('PATCH', TEAM, OWNERS),
    Row('DELETE', TEAM, ADMINISTRATOR),
    Row('PUT DELETE', TEAM + '/members', OWNERS),
    Row('PUT', TEAM + '/repositories', OWNERS, body={'repository': 'team/app', 'description': 'An app.'}),
    Row('GET', TEAM + '/robots', OWNERS | ADMIN_OR_KEY),
    Row('POST', TEAM + '/robots', OWNERS),
    Row('GET', TEAM + '/push-mirrors', OWNERS | ADMIN_OR_KEY),
    Row('PATCH DELETE', TEAM + '/robots/{robot}', OWNERS),
    Row('POST', TEAM + '/robots/{robot}/secret', OWNERS),
    Row('DELETE', TEAM + '/robots/{robot}/old-secret', OWNERS),
    Row('POST', TEAM + '/retention-preview', OWNERS),
    Row('POST', TEAM + '/space/prune', OWNERS | ADMIN_OR_KEY, body={'part': 'untagged', 'dryRun': True}),
    # Administration
    *(
        Row('GET', f'{H}/{path}', ADMIN_OR_KEY)
        for path in ('cluster', 'gc', 'mirrors', 'space', 'admin/users', 'admin/users/{user}', 'admin/push-mirrors')
    ),
    *(Row('GET DELETE', f'{H}/admin/{path}', ADMIN_OR_KEY) for path in ('sessions', 'apikeys', 'trust-keys')),
    *(
        Row('POST', f'{H}/cluster/{path}', ADMIN_OR_KEY)
        for path in ('{operation}', 'may-stop', 'adopt', 'remove-originals')
    ),
    *(
        Row('POST', f'{H}/admin/push-mirrors/{path}', ADMIN_OR_KEY)
        for path in ('compare', 'check', 'resolve', 'confirm-deletes', 'reset')
    ),
    *(Row('POST', path, ADMIN_OR_KEY) for path in ('/v2/_zot/ext/cosign', '/v2/_zot/ext/notation', H + '/space/prune')),
    Row('GET PUT DELETE', H + '/admin/read-only', ADMIN_OR_KEY),
    Row('GET POST', H + '/admin/signing-keys', ADMIN_OR_KEY),
    *(Row('GET', f'{H}/admin/{path}', ADMINISTRATOR) for path in ('routes', 'scans', 'suspended')),
    *(
        Row('POST', f'{H}/admin/{path}', ADMINISTRATOR)
        for path in (
            'gc',
            'gc/undo',
            'scrub',
            'sync',
            'scans/retry',
            'scans/update',
            'trust-keys',
            'users',
            'user-imports',
        )
    ),
    *(Row('GET', f'{H}/admin/sync/{path}', ADMIN_OR_KEY) for path in ('kinds', 'caches')),
    *(Row('POST', f'{H}/admin/sync/{path}', ADMINISTRATOR) for path in ('kinds', 'stale-tags')),
    Row('PATCH DELETE', H + '/admin/users/{user}', ADMINISTRATOR),
    Row('DELETE', H + '/admin/names', ADMINISTRATOR),
    Row('GET DELETE', H + '/admin/cache-credentials', ADMINISTRATOR),
    # Paired sites
    Row('GET', H + '/sites', ADMIN_OR_KEY),
    *(Row('POST', f'{H}/sites/{path}', ADMIN_OR_KEY) for path in ('compare', 'wait')),
    *(Row('POST', f'{H}/sites/{path}', ADMINISTRATOR) for path in ('promote', 'allow-caches')),
    *(Row('POST', f'{H}/sites/{path}', LOCAL) for path in ('invite', 'join', 'rejoin', 'unpair')),
    Row('POST', H + '/sites/exchange', {'paired site'}, body={'verb': 'ping'}),
    Row('GET', H + '/sites/blob', {'paired site'}),
    *(
        Row('GET', f'{H}/local/{path}', LOCAL)
        for path in ('fixed-keys', 'record', 'backup/hold', 'backup/snapshot', 'backup/blob', 'backup/blob-size')
    ),
    Row('POST', H + '/local/backup/complete', LOCAL),
    *(
        Row('POST', f'{H}/local/{path}', LOCAL)
        for path in ('join-url', 'allow-anonymous', 'cache-credentials', 'suspended/resume', 'resume-robots')
    ),
]
ROUTES = {(method, row.path): row for row in ROWS for method in row.methods.split()}
