// Removals applies the primary's deletions at a standby: of tags, manifests, blobs, and content kept by the history.
//
// Thread safety: use it on one executor. All arguments must outlive the tasks, which fail like Writer and Source.
#pragma once

#include <span>
#include <vector>

#include "extensions/sites/copy/source.h"
#include "extensions/sites/copy/writer.h"

namespace hansa::sites {

class Removals {
 public:
  Removals(const Writer& writer, Source& primary) : ports_(writer.ports), writer_(writer), primary_(primary) {}

  // Stores the removals of one repository, and deletes the blobs that the primary has not kept. Returns the outcome of
  // each change.
  io::Task<std::vector<Result<void>>> remove(std::span<const Change> changes);
  // Purges the manifests that the primary's history does not keep from this site's history: all those of the stamp's
  // repository, and those of other repositories that share content with a purged digest. Then logs the primary's
  // purges, and stores `stamp`, the record by which the primary announced the purge.
  io::Task<Result<void>> purge(const Change& stamp);
  // If the change removes or replaces a namespace, deletes the namespace's history and the unreferenced blobs that the
  // primary no longer has, so that a later owner of the name cannot read them.
  io::Task<Result<void>> end_namespace(const Change& change);

 private:
  io::Task<Result<void>> delete_blobs(std::string repository);
  // Purges those of `manifests` that the primary's history does not keep.
  io::Task<Result<void>> purge_if_gone(const oci::RepositoryName& name, std::set<oci::Digest> manifests,
                                       const Change& stamp);
  // Returns those of `digests` that the primary no longer has.
  io::Task<Result<std::vector<oci::Digest>>> ask_gone(Shared kind, const oci::RepositoryName& name,
                                                      std::set<oci::Digest> digests);

  const Ports& ports_;
  const Writer& writer_;
  Source& primary_;
};

}  // namespace hansa::sites
