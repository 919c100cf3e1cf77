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
  // Purges the manifests that the primary's history no longer keeps from this site's history of the repository, and
  // logs the primary's purges. Then stores `stamp`, the record by which the primary announced the purge.
  io::Task<Result<void>> purge(const Change& stamp);
  // If the change removes or replaces a namespace, deletes the namespace's history and the unreferenced blobs that the
  // primary no longer has, so that a later owner of the name cannot read them.
  io::Task<Result<void>> end_namespace(const Change& change);

 private:
  io::Task<Result<void>> delete_blobs(std::string repository);
  // Adds an entry to the activity log for each purged digest that only the primary's log has. An import after a switch
  // of sites then omits the same content.
  io::Task<Result<void>> log_purges(const oci::RepositoryName& name, const Change& stamp);
  // Returns those of `digests` that the primary no longer has.
  io::Task<Result<std::vector<oci::Digest>>> ask_gone(Shared kind, const oci::RepositoryName& name,
                                                      std::set<oci::Digest> digests);

  const Ports& ports_;
  const Writer& writer_;
  Source& primary_;
};

}  // namespace hansa::sites
