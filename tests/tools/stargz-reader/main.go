// Prints the SHA-256 of a range of a blob, which it reads as the stargz snapshotter does with containerd's hosts.
//
// Usage: stargz-reader HOST/REPOSITORY:TAG DIGEST OFFSET LENGTH
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	hostconfig "github.com/containerd/containerd/v2/core/remotes/docker/config"
	"github.com/containerd/containerd/v2/pkg/reference"
	"github.com/containerd/stargz-snapshotter/cache"
	"github.com/containerd/stargz-snapshotter/fs/config"
	"github.com/containerd/stargz-snapshotter/fs/remote"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	hosts := func(image reference.Spec) ([]docker.RegistryHost, error) {
		return hostconfig.ConfigureHosts(ctx, hostconfig.HostOptions{DefaultScheme: "http"})(image.Hostname())
	}
	image, layer := must(reference.Parse(os.Args[1])), ocispec.Descriptor{Digest: digest.Digest(os.Args[2])}
	blob := must(remote.NewResolver(config.BlobConfig{}, nil).Resolve(ctx, hosts, image, layer, cache.NewMemoryCache()))
	data := make([]byte, must(strconv.Atoi(os.Args[4])))
	count := must(blob.ReadAt(data, int64(must(strconv.Atoi(os.Args[3])))))
	fmt.Println(digest.FromBytes(data[:count]))
}
