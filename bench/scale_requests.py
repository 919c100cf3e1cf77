"""The lists that `./dev bench scale` times, and the requests of each page of the web interface that shows content.

A request is a path, a GraphQL selection or a whole GraphQL request. The selections follow ui/src/api/search.ts.
"""

import json

import hansa_testing
import search_catalog
from bulk_load import LARGE, NAMESPACES, SMALL

PAGE = 20  # A registry with 1,000 images fills a page of this size in every list.
STATE = (
    'SignatureInfo {Status KeyName Reason} '
    'Vulnerabilities {Status Count CriticalCount HighCount MediumCount LowCount UnknownCount}'
)
REPOSITORY = (
    'Name Description LastUpdated Size TagCount DownloadCount StarCount Platforms {Os Arch} '
    f'NewestImage {{Tag Kind ArtifactType Description {STATE}}}'
)
IMAGE = (
    f'RepoName Tag Digest Kind ArtifactType Size DownloadCount TaggedTimestamp TaggedBy {STATE} '
    'LastPullTimestamp Manifests {Digest Size Platform {Os Arch}}'
)
FIGURES = (
    'Name Description Size UntaggedSize TagCount DownloadCount LastPushTimestamp LastPullTimestamp '
    f'NewestImage {{Tag Kind ArtifactType Description {STATE}}}'
)
TAGGED_IMAGES = (hansa_testing.ROOT / 'ui/src/api/taggedImages.graphql').read_text()
TOTALS = 'Catalog {RepoCount TagCount Size Platforms {Os Arch} IndexState}'


def paged(field, arguments, order, results=f'Results {{{IMAGE}}}'):
    return f'{field}({arguments}, requestedPage: {{limit: {PAGE}, sortBy: {order}}}) {{Page {{TotalCount}} {results}}}'


def search(text, order, condition=''):
    return paged(
        'GlobalSearch', f'query: "{text}", filter: {{{condition}}}', order, f'Repos {{{REPOSITORY}}} Images {{{IMAGE}}}'
    )


def tagged_images(repository, order='PUSH_TIME', text='', offset=0, limit=PAGE):
    page = {'limit': limit, 'offset': offset, 'sortBy': order}
    return {'query': TAGGED_IMAGES, 'variables': {'repository': repository, 'text': text, 'page': page}}


def tag_marks(repository, names):
    return f'/v2/_hansa/tags?repository={repository}&names={",".join(names)}&checkPulls=true'


def repositories_of(namespace, order, text=''):
    return paged(
        'GlobalSearch', f'query: "{text}", filter: {{Namespace: "{namespace}"}}', order, f'Repos {{{FIGURES}}}'
    )


def repository_page(name, tag):
    return [
        f'Repository(name: "{name}") {{{REPOSITORY} IsStarred IsBookmarked LastPullTimestamp Permissions {{Delete}}}}',
        tagged_images(name),
        tag_marks(name, [tag] * PAGE),
    ]


def groups(image, other):
    """Returns {row: requests}, given two images of the repository LARGE."""
    named, namespace = f'image: "{LARGE}:{image.tag}"', f'/v2/_hansa/namespaces/{NAMESPACES[0]}'
    referrers, activity = f'/v2/{LARGE}/referrers/{image.manifest.digest}', f'/v2/_hansa/activity?n={PAGE}'
    permissions = f'Repository(name: "{LARGE}") {{Permissions {{Create Delete}}}}'
    return {
        'list: tags': [f'/v2/{LARGE}/tags/list?n={PAGE}&last=8'],
        'list: repositories': [f'/v2/_catalog?n={PAGE}&last={SMALL}'],
        'list: referrers': [referrers],
        'page: home': [
            TOTALS,
            '/v2/_hansa/namespaces?own=true&n=25',
            search('', 'UPDATE_TIME'),
            search('', 'DOWNLOADS'),
            search('', 'DOWNLOADS', 'IsBookmarked: true'),
        ],
        'page: explore': [search('', 'NATURAL_ASC'), f'/v2/_hansa/namespaces?names={",".join(NAMESPACES)}'],
        'page: explore by name': [search('app-00001', 'RELEVANCE')],
        'page: explore by platform': [search('', 'UPDATE_TIME', 'Os: ["linux"], Arch: ["amd64"]')],
        'page: explore by tag': [search(f':{image.tag[:12]}', 'RELEVANCE')],
        'page: explore by digest': [search(image.manifest.digest, 'RELEVANCE')],
        'page: small repository': repository_page(SMALL, image.tag),
        'page: large repository': repository_page(LARGE, image.tag),
        'page: tags in other orders': [
            tagged_images(LARGE, order) for order in ('NATURAL_ASC', 'PULL_TIME', 'DOWNLOADS', 'SIZE')
        ],
        'page: filtered tags': [tagged_images(LARGE, text=image.tag[:12])],
        'page: untagged images': [f'/v2/_hansa/untagged?n={PAGE}&repository={LARGE}', permissions],
        'page: image': [
            f'Image({named}) {{{IMAGE} Description PushedBy PushTimestamp IsDeletable}}',
            referrers,
            f'/v2/{LARGE}/blobs/{image.blobs[0].digest}',
            permissions,
            f'/v2/_hansa/tags?repository={LARGE}&digest={image.manifest.digest}',
        ],
        'page: base images': [paged('BaseImageList', named, 'UPDATE_TIME')],
        'page: derived images': [paged('DerivedImageList', named, 'UPDATE_TIME')],
        'page: compare': [
            f'Image(image: "{LARGE}:{one.tag}") {{Manifests {{Digest ConfigDigest Layers {{Digest Size}}}}}}'
            for one in (image, other)
        ],
        'page: history of a tag': [f'{activity}&repository={LARGE}&tag={image.tag}'],
        'page: activity': [activity],
        'page: namespaces': [
            f'/v2/_hansa/namespaces?n={PAGE}',
            *(repositories_of(one, 'PUSH_TIME') for one in NAMESPACES),
        ],
        'page: namespace': [namespace, repositories_of(NAMESPACES[0], 'ALPHABETIC_ASC')],
        'page: namespace by size and name': [
            repositories_of(NAMESPACES[0], 'SIZE', text) for text in ('', 'app-00001')
        ],
        'page: space': [f'{namespace}/space'],
        'page: cluster': ['/v2/_hansa/cluster'],
        'page: storage': ['/v2/_hansa/gc', search('', 'SIZE')],
        'page: push mirrors': ['/v2/_hansa/admin/push-mirrors'],
    }


def send_query(client, request):
    body, headers = json.dumps(request).encode(), {'Content-Type': 'application/json'}
    answer = json.loads(client.expect(200, 'POST', search_catalog.PATH, body, headers).body)
    assert not answer.get('errors') and answer['data']['result'], answer
    return answer['data']['result']


def send(client, requests):
    for request in requests:
        if isinstance(request, dict):
            send_query(client, request)
        elif request.startswith('/'):
            client.expect(200, 'GET', request)
        else:
            send_query(client, {'query': f'{{result: {request}}}'})
