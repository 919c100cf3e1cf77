"""The command `sites`, at a primary that no site has joined yet."""
from command_rows import Row


def prepare(site):
    site.hansa('users', 'create', 'ann', stdin='ann-secret')
    site.hansa('sites', 'invite', 'west', '--name', 'east', '--url', f'https://{site.registry.name}')


ROWS = [
    Row('sites wait', shows='is equal'),
    Row('sites disable user ann', shows='is disabled at this site'),
    Row('sites status', shows='disabled at this site: user ann'),
    Row('sites enable user ann', shows='follows the primary'),
    Row('sites disable robot web/ci', code=1, shows='there is no robot web/ci'),
    Row('sites compare', code=1, shows='no other site is paired'),
    Row('sites promote', shows='east: primary, epoch 1'),
]
