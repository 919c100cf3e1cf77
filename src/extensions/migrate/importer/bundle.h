// Reads the formats in which tools export images, and presents each as an OCI image layout:
//
//   oci-layout, index.json, blobs/     An OCI layout: ctr, Docker 25 and later, podman, skopeo, oras and Hansa.
//   manifest.json with a list          A docker-archive. It may be an OCI layout as well.
//   manifest.json, version, HEX        The "dir" format of skopeo and podman.
//
// Thread safety: that of the tree. Await each task before its reference parameters end.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "extensions/migrate/importer/progress.h"
#include "extensions/migrate/importer/source_tree.h"
#include "extensions/migrate/layout/bundle_plan.h"

namespace hansa::importer {

// Where the content of a layout lies in its tree.
struct LayoutFiles {
  std::string directory;                              // Empty, or ends with '/'.
  std::map<oci::Digest, std::string> paths = {};      // Of the content that is not in blobs/ALGORITHM/HEX.
  std::map<oci::Digest, std::string> manifests = {};  // The bodies that the format lacks, and the import has made.

  std::string path_of(const oci::Digest& digest) const;
  // Fails with ErrorCode::corrupt if the content does not match the digest.
  io::Task<Result<std::string>> read_manifest(SourceTree& tree, oci::Digest digest) const;
};

struct Bundle {
  LayoutFiles files;
  Json index = Json::object();  // Has the form of index.json.
  ManifestGraph graph = {};
  std::vector<std::string> problems = {};  // Each names something that is omitted.

  void add_entry(const oci::Digest& digest, const std::string& name);  // `name` may be empty.
};

// `naming.fallback` is the path of the directory for the user. It names the image of a "dir" (see names_in_path()).
// Fails if the list of the images is unreadable, or if that name is ambiguous.
io::Task<Result<Bundle>> read_bundle(SourceTree& tree, std::string directory, Naming naming, ImportProgress& progress);

}  // namespace hansa::importer
