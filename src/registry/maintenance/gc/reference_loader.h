// ReferenceLoader adds the references of large manifests to this node's view.
//
// The record of a large manifest does not list the blobs and manifests that it references; only its body does (H15).
// Until a node has read that body, it sweeps neither the manifest's repository nor any blob file. Each node loads the
// references into its own view.
//
// Thread safety: the object has no mutable state, so load_all() may be called from any executor.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "base/log.h"
#include "catalog/catalog.h"

namespace hansa::maintenance {

class ReferenceLoader {
 public:
  // Returns the verified body of a manifest.
  using ReadBody = std::function<io::Task<Result<std::string>>(oci::Digest)>;

  struct Dependencies {
    catalog::Catalog& catalog;
    Logger& log;
    ReadBody read_body;
  };

  explicit ReferenceLoader(Dependencies deps) : deps_(std::move(deps)) {}

  // Calls load_all() periodically until the task is cancelled. A cluster member needs this loop because it learns of
  // large manifests that were pushed through other nodes.
  io::Task<void> run();

  // Loads all missing references. Logs and skips manifests that cannot be loaded now, and returns their number.
  io::Task<Result<std::size_t>> load_all();

 private:
  io::Task<Result<void>> load_one(catalog::Snapshot::Unloaded entry);

  Dependencies deps_;
};

}  // namespace hansa::maintenance
