"""A real Kubernetes of one node, with the kubelet, containerd, kube-proxy and CoreDNS. Requires root.

`python3 kubernetes_cluster.py DIRECTORY` runs one until Ctrl-C. Tests use it if HANSA_KUBERNETES names that directory.
"""

import contextlib
import io
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tarfile
import time
import uuid

import containers
import hansa_testing

ADDRESS = '10.244.0.1'  # of the node, the API server and the name server
API_URL = f'https://{ADDRESS}:6443'
TOKEN = 'administrator-token'
SANDBOX_IMAGE = 'docker.io/library/sandbox:1'
DNS_CACHE_SECONDS = 30
WAIT_SECONDS = 420
CNI_PLUGINS = '/usr/lib/cni'
PATH = os.pathsep.join(
    [
        *(str(hansa_testing.CLIENTS / name / 'bin') for name in ('kubernetes', 'kubectl', 'coredns')),
        '/usr/sbin',
        '/usr/bin',
        '/sbin',
        '/bin',
    ]
)
PROGRAMS = ('kubelet', 'kubectl', 'coredns', 'containerd', 'runc', 'tini', 'etcd', 'nft', f'{CNI_PLUGINS}/bridge')
KUBELET = {
    'apiVersion': 'kubelet.config.k8s.io/v1beta1',
    'kind': 'KubeletConfiguration',
    'authentication': {'anonymous': {'enabled': True}, 'webhook': {'enabled': False}},
    'authorization': {'mode': 'AlwaysAllow'},
    'protectKernelDefaults': True,
    'cgroupDriver': 'cgroupfs',
    'oomScoreAdj': 0,
    'maxOpenFiles': 20000,
    'failSwapOn': False,
    'clusterDNS': [ADDRESS],
    'clusterDomain': 'cluster.local',
    'imageGCHighThresholdPercent': 100,
    'volumePluginDir': '/run/plugins',
    'evictionHard': {'memory.available': '1Mi'},
    'makeIPTablesUtilChains': False,
    'syncFrequency': '10s',
}
# host-local gives each new pod a new address.
NETWORK = {
    'cniVersion': '1.0.0',
    'name': 'pods',
    'plugins': [
        {
            'type': 'bridge',
            'bridge': 'cni0',
            'isDefaultGateway': True,
            'hairpinMode': True,
            'ipam': {'type': 'host-local', 'ranges': [[{'subnet': '10.244.0.0/16'}]]},
        }
    ],
}


def unsupported_reason():
    if os.geteuid() != 0:
        return 'a Kubernetes node needs root'
    if missing := [name for name in PROGRAMS if not shutil.which(name, path=PATH)]:
        return f'{", ".join(missing)} not installed; ./dev test --nightly=kubernetes installs them'
    return None


def host_state():
    """Returns what a careless node would change on this machine."""
    sysctls = [
        'kernel/panic',
        'kernel/panic_on_oops',
        'kernel/keys/root_maxkeys',
        'kernel/keys/root_maxbytes',
        'kernel/hostname',
        'vm/overcommit_memory',
        'vm/panic_on_oom',
        'net/ipv4/ip_forward',
        'net/netfilter/nf_conntrack_max',
    ]
    files = [pathlib.Path('/proc/sys', name) for name in sysctls]
    return {
        'sysctls': {str(file): file.read_text() for file in files if file.exists()},
        'mounts': [line for line in pathlib.Path('/proc/mounts').read_text().splitlines() if 'netns' not in line],
        'cgroups': [path for path, _, _ in os.walk('/sys/fs/cgroup') if 'kube' in path],
        'firewall': hansa_testing.run(shutil.which('nft', path=PATH), '--stateless', 'list', 'ruleset').stdout,
        'paths': [
            path
            for path in (
                '/sys/class/net/cni0',
                '/var/lib/kubelet',
                '/var/lib/cni',
                '/var/log/pods',
                '/opt/containerd',
                '/usr/libexec/kubernetes',
            )
            if os.path.exists(path)
        ],
    }


def configuration(directory):
    """Returns the files that kubernetes_node.sh reads."""
    kubeconfig = {
        'apiVersion': 'v1',
        'kind': 'Config',
        'current-context': 'test',
        'clusters': [
            {'name': 'test', 'cluster': {'server': API_URL, 'certificate-authority': f'{directory}/server.crt'}}
        ],
        'users': [{'name': 'test', 'user': {'token': TOKEN}}],
        'contexts': [{'name': 'test', 'context': {'cluster': 'test', 'user': 'test'}}],
    }
    return {
        'kubeconfig': json.dumps(kubeconfig),
        'kubelet.json': json.dumps(KUBELET),
        'tokens': f'{TOKEN},admin,admin,system:masters\n',
        'cni/pods.conflist': json.dumps(NETWORK),
        'Corefile': f""".:53 {{
                kubernetes cluster.local {{
                    kubeconfig {directory}/kubeconfig test
                    ttl {DNS_CACHE_SECONDS}
                }}
                cache {DNS_CACHE_SECONDS}
            }}""",
        'containerd.toml': f'''version = 2
                disabled_plugins = ["io.containerd.internal.v1.opt"]
                [plugins."io.containerd.grpc.v1.cri"]
                sandbox_image = "{SANDBOX_IMAGE}"
                restrict_oom_score_adj = true
                disable_apparmor = true
                cni = {{bin_dir = "{CNI_PLUGINS}", conf_dir = "{directory}/cni"}}
                registry = {{config_path = "/etc/containerd/certs.d"}}''',
    }


def write_sandbox_image(archive, output):
    """Makes the image that holds a pod's namespaces from the layer of Hansa's image that has BusyBox."""
    with tarfile.open(archive) as source, tarfile.open(output, 'w') as target:
        members = {os.path.normpath(member.name): member for member in source}
        [image] = json.load(source.extractfile(members['manifest.json']))
        config = json.load(source.extractfile(members[image['Config']]))
        config['rootfs']['diff_ids'][1:] = []
        config['config'] = {'Entrypoint': ['/usr/bin/sleep', '365d']}
        manifest = [{'Config': 'config.json', 'RepoTags': [SANDBOX_IMAGE], 'Layers': ['layer']}]
        for name, data in (
            ('manifest.json', json.dumps(manifest).encode()),
            ('config.json', json.dumps(config).encode()),
            ('layer', source.extractfile(members[image['Layers'][0]]).read()),
        ):
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            target.addfile(entry, io.BytesIO(data))


class Cluster:
    """All methods but running() and network() must be called within network()."""

    url, token = API_URL, TOKEN

    def __init__(self, directory):
        self.directory = pathlib.Path(directory).resolve()

    @contextlib.contextmanager
    def running(self):
        for name, text in configuration(self.directory).items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / name).write_text(text)
        names = f'subjectAltName=DNS:kubernetes.default.svc.cluster.local,IP:{ADDRESS},IP:10.96.0.1'
        hansa_testing.run(
            'openssl',
            'req',
            '-x509',
            '-newkey',
            'rsa:2048',
            '-nodes',
            '-subj',
            '/CN=kubernetes',
            '-addext',
            names,
            '-keyout',
            'server.key',
            '-out',
            'server.crt',
            cwd=self.directory,
        )
        script = pathlib.Path(__file__).resolve().with_name('kubernetes_node.sh')
        # In its own session, the script outlives an interrupted test and cleans up.
        with subprocess.Popen(
            ['bash', script, 'outside', self.directory],
            stdin=subprocess.PIPE,
            start_new_session=True,
            env={'PATH': PATH, 'HOME': self.directory},
        ):
            hansa_testing.wait_for((self.directory / 'pid').exists, WAIT_SECONDS, 'the namespaces of the node')
            with self.network():
                self.wait(lambda: ' Ready ' in self.kubectl('get', 'nodes', check=False).stdout, 'the node is ready')
            yield self

    @property
    def pid(self):
        return int((self.directory / 'pid').read_text())

    def network(self):
        """Moves this thread, and the threads and processes that it starts, into the node's network."""
        return containers.network_namespace(f'/proc/{self.pid}/ns/net')

    def wait(self, condition, what):
        end = time.monotonic() + WAIT_SECONDS
        while not (result := condition()):
            assert os.path.exists(f'/proc/{self.pid}/ns/net'), f'the node has ended; see {self.directory}/log'
            assert time.monotonic() < end, f'gave up waiting for: {what}'
            time.sleep(1)
        return result

    @property
    def environment(self):
        return {'PATH': PATH, 'KUBECONFIG': str(self.directory / 'kubeconfig'), 'HOME': str(self.directory)}

    def kubectl(self, *words, stdin=None, check=True):
        return hansa_testing.run('kubectl', *words, env=self.environment, stdin=stdin, check=check)

    def ctr(self, *words):
        return hansa_testing.run(
            'nsenter',
            '--mount',
            '--pid',
            f'--target={self.pid}',
            'ctr',
            '--namespace=k8s.io',
            *words,
            env=self.environment,
        ).stdout

    def create(self, *objects):
        self.kubectl(
            'create',
            '--validate=false',
            '--filename=-',
            stdin=json.dumps({'apiVersion': 'v1', 'kind': 'List', 'items': objects}),
        )

    def load_image(self):
        """Builds and imports the image of the binary under test. Returns its tag."""
        tag = hansa_testing.sha256(hansa_testing.BINARY.read_bytes())[-12:]
        if tag not in self.ctr('images', 'list', '--quiet'):
            output = self.directory / 'packages'
            hansa_testing.run(
                sys.executable,
                hansa_testing.ROOT / 'packaging/build.py',
                '--binary',
                hansa_testing.BINARY,
                '--output',
                output,
                '--fast',
                'image',
            )
            [archive] = output.glob('*.oci.tar')
            write_sandbox_image(archive, output / 'sandbox.tar')
            for file in (output / 'sandbox.tar', archive):
                self.ctr('images', 'import', file)
            version = archive.name.split('_')[1]
            self.ctr('images', 'tag', f'docker.io/library/hansa:{version}', f'docker.io/library/hansa:{tag}')
            shutil.rmtree(output)
        return tag

    def add_volumes(self, count):
        """Creates empty local volumes, each of which serves one claim without a storage class."""
        affinity = {
            'required': {
                'nodeSelectorTerms': [{'matchExpressions': [{'key': 'kubernetes.io/hostname', 'operator': 'Exists'}]}]
            }
        }
        paths = [self.directory / 'volumes' / uuid.uuid4().hex for _ in range(count)]
        for path in paths:
            path.mkdir(parents=True)
        self.create(
            *(
                {
                    'apiVersion': 'v1',
                    'kind': 'PersistentVolume',
                    'metadata': {'name': path.name},
                    'spec': {
                        'capacity': {'storage': '50Gi'},
                        'accessModes': ['ReadWriteOnce'],
                        'local': {'path': str(path)},
                        'nodeAffinity': affinity,
                    },
                }
                for path in paths
            )
        )


if __name__ == '__main__':
    with Cluster(sys.argv[1]).running() as cluster:
        print(f'nsenter --net --target={cluster.pid} kubectl --kubeconfig={cluster.directory}/kubeconfig', flush=True)
        signal.pause()
