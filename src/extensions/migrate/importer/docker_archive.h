// DockerArchive makes the manifests that a docker-archive lacks. The archive's manifest.json has one entry for each
// image (Docker Image Specification 1.3, "Combined Image JSON + Filesystem Changeset Format"):
//
//   {"Config": PATH, "RepoTags": ["alpine:3"], "Layers": [PATH, ...]}
//
// The layers stay as they are, usually uncompressed, so the same image always gets the same digest.
//
// Thread safety: use it from one coroutine at a time.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "base/tar/reader.h"
#include "extensions/migrate/importer/bundle.h"

namespace hansa::importer {

class DockerArchive {
 public:
  // The references must outlive this object. `tree` is a directory or an archive.
  DockerArchive(SourceTree& tree, Bundle& bundle, ImportProgress& progress)
      : tree_(tree), bundle_(bundle), progress_(progress) {}

  // Adds the image of one entry to the bundle, or else a problem.
  io::Task<void> add(const Json& image);

 private:
  struct Layer {
    oci::Digest digest;
    std::uint64_t size = 0;
    tar::Compression compression = tar::Compression::none;
  };

  io::Task<Result<std::string>> make_manifest(const Json& image);
  // `content` is the digest of the uncompressed layer, according to the configuration.
  io::Task<Result<Layer>> add_layer(std::string path, oci::Digest content);
  Result<Layer> examine(const SourceFile& file, const oci::Digest& content);  // Blocks.
  std::string path_in_tree(const std::string& written) const;

  SourceTree& tree_;
  Bundle& bundle_;
  ImportProgress& progress_;
  std::map<oci::Digest, Layer> layers_;  // By their uncompressed content.
};

}  // namespace hansa::importer
