#!/bin/sh
# trivy 0.70.0 (conda-forge): if it cannot judge the system of an image, it only logs a warning and exits with 0. The
# JSON report has no field for that. A release past its end of life has `EOSL`, but an unsupported family or Debian sid
# does not, and packages without a release file give the family "none".
#
# Output (family, EOSL, classes of the results, exit status):
#   debian-9: debian True ['os-pkgs'] 0
#   debian-sid: debian None ['os-pkgs'] 0
#   fedora: fedora None [] 0
#   no-release-file: none None [] 0
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
micromamba create --quiet --yes --prefix "$work/env" --override-channels --channel conda-forge trivy=0.70.0 >/dev/null
cd "$work"
python3 - >seen <<'PYTHON'
import hashlib, io, json, pathlib, struct, subprocess, tarfile


def tar(files):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode='w') as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return data.getvalue()


def page(number, flags, body=b''):
    return (struct.pack('<QHHI', number, flags, 0, 0) + body).ljust(4096, b'\0')


# An empty bbolt database has two meta pages, a free list and a leaf.
meta, checksum = struct.pack('<IIIIQQQQQ', 0xED0CDAED, 2, 4096, 0, 3, 0, 2, 4, 0), 0xcbf29ce484222325
for byte in meta:
    checksum = (checksum ^ byte) * 0x100000001b3 % 2**64
meta += struct.pack('<Q', checksum)
pathlib.Path('db').mkdir()
pathlib.Path('db/trivy.db').write_bytes(page(0, 4, meta) + page(1, 4, meta) + page(2, 16) + page(3, 2))
pathlib.Path('db/metadata.json').write_text('{"Version": 2}')
dpkg = {'var/lib/dpkg/status': b'Package: bash\nStatus: install ok installed\nArchitecture: amd64\nVersion: 5.2-1\n\n'}
for name, files in {'debian-9': dpkg | {'etc/debian_version': b'9.5\n'}, 'debian-sid': dpkg | {'etc/debian_version': b'sid\n'},
                    'fedora': {'etc/os-release': b'ID=fedora\nVERSION_ID=40\n'}, 'no-release-file': dpkg}.items():
    layer = tar(files)
    config = {'architecture': 'amd64', 'os': 'linux',
              'rootfs': {'type': 'layers', 'diff_ids': ['sha256:' + hashlib.sha256(layer).hexdigest()]}}
    pathlib.Path('image.tar').write_bytes(tar({'layer.tar': layer, 'config.json': json.dumps(config).encode(),
                                               'manifest.json': b'[{"Config": "config.json", "Layers": ["layer.tar"]}]'}))
    done = subprocess.run('env/bin/trivy image --scanners=vuln --skip-db-update --offline-scan --skip-version-check '
                          '--disable-telemetry --cache-dir=. --format=json --input=image.tar'.split(), capture_output=True)
    report = json.loads(done.stdout)
    system = report['Metadata']['OS']
    print(f'{name}:', system['Family'], system.get('EOSL'), [one['Class'] for one in report.get('Results', [])], done.returncode)
PYTHON
cat seen
[ "$(cat seen)" = "debian-9: debian True ['os-pkgs'] 0
debian-sid: debian None ['os-pkgs'] 0
fedora: fedora None [] 0
no-release-file: none None [] 0" ]
