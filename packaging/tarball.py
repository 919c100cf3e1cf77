"""Builds the archive that runs on any distribution, because it has every library and the dynamic loader (ADR 43)."""

import components
import install
from release import template
from tree import Tree, compressing

PREFIX = '/opt/hansa'  # Only the systemd unit depends on it.


def build(release, output, _work, fast):
    """Writes the archive and returns its components."""
    libraries = components.Libraries.of(release.binary)
    # The C library loads this module if nsswitch.conf names it, and the system's copy uses private interfaces.
    libc = next(file for file in libraries.files if file.name.startswith('libc.so'))
    libraries.files.append(libc.with_name('libnss_compat.so.2'))
    contained = components.compiled_in() | libraries.packages() | components.debian_packages(components.DATA_PACKAGES)

    tree = install.support_files(release, PREFIX)
    tree.file('bin/hansa', template('files/launcher.sh'), 0o755)
    tree.file('libexec/hansa', release.binary, 0o755)
    tree.file('lib/hansa', libraries.loader, 0o755)
    for file in libraries.files:
        tree.file(f'lib/{file.name}', components.packaged_file(file))
    tree.file('share/hansa/ca-certificates.crt', components.certificate_authorities())
    tree.include('share/hansa/zoneinfo', components.time_zones())
    tree.include('share/doc/hansa/third-party', components.notices(contained))

    archive = Tree()
    archive.include(f'hansa-{release.version}', tree)
    with output.open('wb') as file, compressing(file, 0 if fast else 9) as stream:
        archive.write_tar(stream, release.time)
    return contained
