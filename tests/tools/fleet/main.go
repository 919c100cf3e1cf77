// Command fleet pulls images as many Kubernetes workers do at once, with containerd's own resolver, fetcher, transport
// and timeouts. It discards what it receives, and does not repeat a failed pull.
//
// It reads a plan as JSON from the standard input, and prints a JSON array with one result for each worker.
package main

import (
	"context"
	_ "crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/core/transfer"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sys/unix"
)

const (
	concurrentLayers = 3 // The default of containerd's max_concurrent_downloads.
	startWindow      = time.Second
	bufferSize       = 64 << 10
	unfinished       = "unfinished at the time limit"
)

type plan struct {
	Groups      []group `json:"groups"`
	CA          string  `json:"ca"`   // A PEM file. Without it, the workers use plain HTTP.
	User        string  `json:"user"` // With Password, the login of all workers. Optional.
	Password    string  `json:"password"`
	SkipDigests bool    `json:"skip_digests"` // Sizes are always checked.
	Timeout     float64 `json:"timeout"`      // Seconds after which all unfinished pulls fail, or 0.
}

// The workers of a group take its hosts, images, source addresses and network namespaces in turn.
type group struct {
	Name       string       `json:"name"`
	Workers    int          `json:"workers"`
	Hosts      []string     `json:"hosts"`
	Images     []string     `json:"images"` // REPOSITORY:TAG
	Sources    []netip.Addr `json:"sources"`
	ReadRate   float64      `json:"read_rate"`  // Bytes per second of each worker, or 0 for no limit.
	Delay      float64      `json:"delay"`      // Seconds before the first worker starts.
	Namespaces []string     `json:"namespaces"` // Files such as /run/netns/NAME. Without them, that of the fleet.
	PieceSize  int          `json:"piece_size"` // containerd's concurrent_layer_fetch_buffer, or 0 for whole layers.
}

// Times are seconds since the start of the fleet.
type result struct {
	Group    string  `json:"group"`
	Started  float64 `json:"started"`
	Finished float64 `json:"finished"`
	Bytes    int64   `json:"bytes"`
	Error    string  `json:"error"`
}

type worker struct {
	source      netip.Addr
	namespace   string
	pieceSize   int
	user        string
	password    string
	authorities *x509.CertPool
	skipDigests bool
	readRate    float64
	received    atomic.Int64
	reading     sync.Mutex // The layers of a slow worker share its rate.
}

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

func seconds(count float64) time.Duration { return time.Duration(count * float64(time.Second)) }

// Connects from the network namespace that the file names. A socket stays in the namespace of the thread that created
// it. The host must have only one address, because the dialer would try further ones on other threads.
func dialFrom(ctx context.Context, namespace string, dialer *net.Dialer, network, address string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	check(err)
	defer own.Close()
	other, err := os.Open(namespace)
	check(err)
	defer other.Close()
	check(unix.Setns(int(other.Fd()), unix.CLONE_NEWNET))
	defer func() { check(unix.Setns(int(own.Fd()), unix.CLONE_NEWNET)) }()
	return dialer.DialContext(ctx, network, address)
}

// Returns containerd's transport, with the same dialer bound to the worker's address.
func (w *worker) transport() *http.Transport {
	dialer := net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}
	dialer.LocalAddr = &net.TCPAddr{IP: w.source.AsSlice()}
	if w.readRate > 0 {
		// Otherwise the kernel would accept whole layers at full speed, and the server would not see a slow client.
		dialer.Control = func(_, _ string, connection syscall.RawConn) error {
			return connection.Control(func(socket uintptr) {
				check(syscall.SetsockoptInt(int(socket), syscall.SOL_SOCKET, syscall.SO_RCVBUF, bufferSize))
			})
		}
	}
	transport := docker.DefaultHTTPTransport(&tls.Config{RootCAs: w.authorities})
	transport.DialContext = dialer.DialContext
	if w.namespace != "" {
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dialFrom(ctx, w.namespace, &dialer, network, address)
		}
	}
	transport.Proxy = nil
	return transport
}

// Downloads a blob or a manifest and checks it. Returns its content if keep is true.
func (w *worker) fetch(ctx context.Context, from remotes.Fetcher, blob ocispec.Descriptor, keep bool) ([]byte, error) {
	body, err := from.Fetch(ctx, blob)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	buffer := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buffer)
	var content []byte
	var size int64
	verifier := blob.Digest.Verifier()
	for err == nil {
		var count int
		count, err = body.Read(buffer[:])
		size += int64(count)
		w.received.Add(int64(count))
		if keep {
			content = append(content, buffer[:count]...)
		}
		if !w.skipDigests {
			verifier.Write(buffer[:count])
		}
		if w.readRate > 0 {
			w.reading.Lock()
			time.Sleep(seconds(float64(count) / w.readRate))
			w.reading.Unlock()
		}
		// Real workers have processors of their own. Here, each download with a full socket would run for 10 ms, and with
		// hundreds of them a worker would time out on a header that has long been in its socket.
		runtime.Gosched()
	}
	switch {
	case err != io.EOF:
		return nil, err
	case size != blob.Size:
		return nil, fmt.Errorf("%s has %d bytes instead of %d", blob.Digest, size, blob.Size)
	case !w.skipDigests && !verifier.Verified():
		return nil, fmt.Errorf("%s has wrong bytes", blob.Digest)
	}
	return content, nil
}

// Pulls an image. As in containerd, the first failed layer cancels the others.
func (w *worker) pull(ctx context.Context, reference string) error {
	client := &http.Client{Transport: w.transport()}
	defer client.CloseIdleConnections()
	resolver := docker.NewResolver(docker.ResolverOptions{Hosts: docker.ConfigureDefaultRegistries(
		docker.WithClient(client),
		docker.WithAuthorizer(docker.NewDockerAuthorizer(docker.WithAuthClient(client),
			docker.WithAuthCreds(func(string) (string, string, error) { return w.user, w.password, nil }))),
		docker.WithPlainHTTP(func(string) (bool, error) { return w.authorities == nil, nil }))})
	if w.pieceSize > 0 {
		// As in containerd's transfer service, the pieces of all layers share one limit.
		resolver.(remotes.ResolverWithOptions).SetOptions(
			transfer.WithConcurrentLayerFetchBuffer(w.pieceSize),
			transfer.WithMaxConcurrentDownloads(concurrentLayers),
			transfer.WithDownloadLimiter(semaphore.NewWeighted(concurrentLayers)))
	}
	name, descriptor, err := resolver.Resolve(ctx, reference)
	if err != nil {
		return err
	}
	fetcher, err := resolver.Fetcher(ctx, name)
	if err != nil {
		return err
	}
	content, err := w.fetch(ctx, fetcher, descriptor, true)
	if err != nil {
		return err
	}
	var manifest ocispec.Manifest
	if err := json.Unmarshal(content, &manifest); err != nil {
		return err
	}
	downloads, ctx := errgroup.WithContext(ctx)
	downloads.SetLimit(concurrentLayers)
	for _, blob := range append([]ocispec.Descriptor{manifest.Config}, manifest.Layers...) {
		downloads.Go(func() error {
			_, err := w.fetch(ctx, fetcher, blob, false)
			return err
		})
	}
	return downloads.Wait()
}

func run(fleet plan, authorities *x509.CertPool) []*result {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if fleet.Timeout > 0 {
		time.AfterFunc(seconds(fleet.Timeout), cancel)
	}
	var results []*result
	var running sync.WaitGroup
	random, began := rand.New(rand.NewSource(1)), time.Now()
	for _, group := range fleet.Groups {
		for number := range group.Workers {
			puller := &worker{authorities: authorities, skipDigests: fleet.SkipDigests, readRate: group.ReadRate}
			puller.pieceSize = group.PieceSize
			puller.user, puller.password = fleet.User, fleet.Password
			if len(group.Namespaces) > 0 {
				puller.namespace = group.Namespaces[number%len(group.Namespaces)]
			}
			if len(group.Sources) > 0 {
				puller.source = group.Sources[number%len(group.Sources)]
			}
			reference := group.Hosts[number%len(group.Hosts)] + "/" + group.Images[number%len(group.Images)]
			start := began.Add(seconds(group.Delay + random.Float64()*startWindow.Seconds()))
			outcome := &result{Group: group.Name}
			results = append(results, outcome)
			running.Go(func() {
				time.Sleep(time.Until(start))
				outcome.Started = time.Since(began).Seconds()
				if err := puller.pull(ctx, reference); err != nil && ctx.Err() != nil {
					outcome.Error = unfinished
				} else if err != nil {
					outcome.Error = err.Error()
				}
				outcome.Finished, outcome.Bytes = time.Since(began).Seconds(), puller.received.Load()
			})
		}
	}
	running.Wait()
	return results
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	debug.SetGCPercent(400) // The fleet shares its processors with the servers that it measures.
	var fleet plan
	decoder := json.NewDecoder(os.Stdin)
	decoder.DisallowUnknownFields()
	check(decoder.Decode(&fleet))
	var authorities *x509.CertPool
	if fleet.CA != "" {
		certificates, err := os.ReadFile(fleet.CA)
		check(err)
		authorities = x509.NewCertPool()
		if !authorities.AppendCertsFromPEM(certificates) {
			log.Fatalf("%s has no certificate", fleet.CA)
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(run(fleet, authorities)))
}
