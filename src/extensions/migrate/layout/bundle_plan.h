// Decides which repository and which tags each image of a bundle gets (ADR 108). A bundle is an archive or a directory
// that a tool has exported, as opposed to the storage of a registry.
//
// Thread safety: the functions are pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "extensions/migrate/layout/layout_index.h"

namespace hansa::importer {

struct Naming {
  std::string fallback = {};  // The repository of the images whose name has none. It may be invalid.
  std::string name = {};      // "REPOSITORY[:TAG]", which replaces those parts of every name. May be empty.
  bool keep_host = false;     // "example.com:5000/app" becomes "example.com-5000/app" instead of "app".
};

struct ManifestLinks {
  std::vector<oci::Digest> children = {};
  std::optional<oci::Digest> subject = {};
};
using ManifestGraph = std::map<oci::Digest, ManifestLinks>;  // The readable manifests of a bundle.

struct BundlePlan {
  std::map<oci::RepositoryName, LayoutIndex> repositories;
  std::vector<std::string> problems;  // Each names something that is omitted, and the remedy.
};

// `index` has the form of index.json. The rules:
// - An image with a full name gets that repository and tag. If different images need the same tag, none gets it.
// - A referrer or a signature without a repository of its own goes into every repository that has its subject.
// - Any other image without a tag gets its import tag, unless Hansa has exported it.
BundlePlan plan_bundle(const Json& index, const ManifestGraph& graph, const Naming& naming);

}  // namespace hansa::importer
