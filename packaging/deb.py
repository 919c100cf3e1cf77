"""Builds the Debian package."""

import email.utils
import hashlib
import os

import components
import install
from release import ROOT, SYSTEM, run, sysroot_of, template
from tree import Tree, compressed

CONFIGURATION = 'etc/hansa/config.json'


def maintainer():
    """Honours the variables of Debian's own tools."""
    name = os.environ.get('DEBFULLNAME', 'Hansa maintainers')
    return f'{name} <{os.environ.get("DEBEMAIL", "maintainers@hansa.example")}>'


def changelog(release):
    return (
        f'hansa ({release.version}) {SYSTEM["VERSION_CODENAME"]}; urgency=medium\n\n'
        '  * See /usr/share/doc/hansa/NEWS.gz for the changes.\n\n'
        f' -- {maintainer()}  {email.utils.format_datetime(release.date)}\n'
    )


def content(release, embedded):
    support = install.support_files(release, '/usr')
    tree = Tree()
    for path, entry in support.files().items():
        # Debian 12 is the last release that has its units outside /usr.
        if path.startswith(install.UNIT_DIRECTORY) and SYSTEM['VERSION_CODENAME'] == 'bookworm':
            tree.put(path, entry)
        elif path != 'share/doc/hansa/LICENSE':
            tree.put(f'usr/{path}', entry)
    tree.file('usr/bin/hansa', release.binary, 0o755)
    tree.file(CONFIGURATION, install.configuration())
    tree.file('usr/share/doc/hansa/copyright', template('debian/copyright'))
    tree.file('usr/share/doc/hansa/changelog.gz', compressed(changelog(release)))
    tree.file('usr/share/doc/hansa/NEWS.gz', compressed((ROOT / 'CHANGELOG.md').read_text()))
    tree.include('usr/share/doc/hansa/third-party', components.licences(embedded))
    return tree


def library_dependencies(binary, work):
    (work / 'debian').mkdir()
    (work / 'debian/control').write_text('Source: hansa\n\nPackage: hansa\nArchitecture: any\n')
    options, environment = [f'-l{components.DEBIAN_LIBRARIES}'], {}
    if sysroot := sysroot_of(binary):
        options = [
            f'--admindir={sysroot}/var/lib/dpkg',
            f'-l{sysroot}/usr/lib/aarch64-linux-gnu',
            f'-l{sysroot}/lib/aarch64-linux-gnu',
        ]
        environment = {'DEB_HOST_ARCH': 'arm64'}
    found = run('dpkg-shlibdeps', '-O', *options, binary, cwd=work, env=environment)
    return found.strip().removeprefix('shlibs:Depends=')


def control_files(release, tree, work):
    files, control = tree.files(), Tree()
    control.file(
        'control',
        template(
            'debian/control',
            version=release.version,
            architecture=release.architecture,
            maintainer=maintainer(),
            libraries=library_dependencies(release.binary, work),
            size=sum(entry.size() // 1024 + 1 for entry in tree.entries.values()),
        ),
    )
    control.file('conffiles', f'/{CONFIGURATION}\n')
    control.file(
        'md5sums',
        ''.join(
            f'{hashlib.md5(entry.read(), usedforsecurity=False).hexdigest()}  {path}\n'
            for path, entry in files.items()
            if path != CONFIGURATION
        ),
    )
    for script in ('postinst', 'prerm', 'postrm'):
        control.file(script, template(f'debian/{script}'), 0o755)
    return control


def build(release, output, work, fast):
    """Writes the package and returns its components. The libraries are not among them, because apt installs those."""
    embedded = components.compiled_in()
    tree = content(release, embedded)
    tree.include('DEBIAN', control_files(release, tree, work))
    tree.write_directory(work / 'root')
    for path in [work / 'root', *(work / 'root').rglob('*')]:
        os.utime(path, (release.time, release.time))
    run(
        'dpkg-deb',
        '--root-owner-group',
        '-Zgzip' if fast else '-Zxz',
        '-z1' if fast else '-z6',
        '--build',
        work / 'root',
        output,
        env={'SOURCE_DATE_EPOCH': str(release.time)},
    )
    return embedded
