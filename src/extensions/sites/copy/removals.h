// Removals repeats at a standby what its primary has removed: tags, manifests, blobs, and content of the history.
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
  // Purges from a repository's history what the primary's no longer has, and stores the stamp.
  io::Task<Result<void>> purge(const Change& stamp);
  // If the change removes or replaces a namespace, removes the history and the blobs that its next owner must not get.
  io::Task<Result<void>> end_namespace(const Change& change);

 private:
  io::Task<Result<void>> delete_blobs(std::string repository);
  // Returns those of `digests` that the primary no longer has.
  io::Task<Result<std::vector<oci::Digest>>> ask_gone(Shared kind, const oci::RepositoryName& name,
                                                      std::set<oci::Digest> digests);

  const Ports& ports_;
  const Writer& writer_;
  Source& primary_;
};

}  // namespace hansa::sites
