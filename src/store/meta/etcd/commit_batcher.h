// CommitBatcher sends the commits of concurrent pushes to etcd as one transaction. They then share a Raft proposal, its
// fsyncs, a watch event and a transaction in the view of each member. See docs/adr/0046-read-leases.md.
//
// The transaction has all compares and all writes of its commits. Commits are combined only if none writes a key that
// another compares or writes, so the result equals that of applying them one by one, in any order. Several may
// write a push guard that none compares.
// - If the transaction conflicts, it had no effect. Each commit is then sent alone and receives its own outcome.
// - If its outcome is unknown, so is that of each commit. A compare of one commit that can never hold again also keeps
//   the transaction from applying, so each caller can settle its own commit as usual (H8).
//
// Thread safety: may be used from any executor.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/io/batcher.h"
#include "base/io/random.h"
#include "store/meta/store.h"

namespace hansa::meta::etcd {

// Returns true if the commit only adds a blob or a manifest to a repository. Other commits need a revision of their
// own: removals and the GC clock are ordered against pushes by revision, and so are events among themselves.
bool may_share_revision(const Commit& commit);

// Returns true if `commit` is independent of each commit of `batch`, and all together stay within a commit's limits.
bool fits_transaction(std::span<const Commit> batch, const Commit& commit);

// Returns one commit with the compares and the writes of all of `batch`.
Commit combine_commits(std::vector<Commit> batch, std::string operation);

class CommitBatcher {
 public:
  // Sends one transaction to etcd. Its results are those of MetadataStore::commit().
  using Send = std::function<io::Task<Result<CommitOutcome>>(Commit)>;

  CommitBatcher(io::Clock& clock, io::Random& random, Send send);

  // Applies a commit that has passed check_limits().
  io::Task<Result<CommitOutcome>> commit(Commit commit);

 private:
  struct Outcome {
    CommitOutcome transaction;
    bool shared = false;  // The transaction contained other commits too.
  };
  io::Task<Result<std::vector<Outcome>>> send_batch(std::vector<Commit> batch);

  io::Random& random_;
  const Send send_;
  io::Batcher<Commit, Outcome> batcher_;
};

}  // namespace hansa::meta::etcd
