// Deleter submits the deletion of a tag, a manifest or a blob.
//
// A deletion can be planned only if the references of all manifests in the repository are known. A manifest with too
// many references does not carry them in its record. If it was pushed through another node, the deleter must first
// load the references from its body into the local view.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the deleter.
#pragma once

#include "base/log.h"
#include "catalog/catalog.h"
#include "registry/manifest_loader.h"

namespace hansa::registry {

class Deleter {
 public:
  Deleter(catalog::Catalog& catalog, BlobPlane& plane, ManifestLoader& loader, Logger& log)
      : catalog_(catalog), plane_(plane), loader_(loader), log_(log) {}

  // Submits `change`. If its plan fails because references are missing, loads them and submits it once more.
  io::Task<Result<void>> submit(oci::RepositoryName repository, catalog::Change change);

 private:
  // Loads a batch of missing references, skipping unreadable manifests. Returns false if nothing was loaded.
  io::Task<Result<bool>> load_missing_references(oci::RepositoryName repository);
  io::Task<Result<void>> load_references(catalog::Snapshot::Unloaded entry);

  catalog::Catalog& catalog_;
  BlobPlane& plane_;
  ManifestLoader& loader_;
  Logger& log_;
};

}  // namespace hansa::registry
