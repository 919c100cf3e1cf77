// HistoryClient is a further client of the push and pull workloads, in a repository whose history keeps content. It
// pushes signed indexes, destroys them as a stolen key would, and restores or purges them while GC runs.
// It checks the following (see docs/design/promises.md):
// - Until it is purged, a replaced or deleted image can be restored with all its parts and attachments (P7).
// - A blob that was deleted cannot be read before a restore (P8).
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "host/node/node.h"
#include "sim/ports/world.h"
#include "sim/workloads/answer.h"
#include "sim/workloads/image.h"

namespace hansa::sim {

// The history of a simulated node has at most this many changes that keep nothing.
inline constexpr std::uint64_t few_changes = 20;

// Makes a node record the history of all repositories, and keep the content of that of HistoryClient.
void add_history(node::Options& options);
// Drops all but the last few entries that keep nothing, as a server does periodically.
io::Task<Result<void>> trim_history(node::Node& node);

class HistoryClient {
 public:
  using Action = std::function<io::Task<Result<void>>(node::Node&)>;
  // Runs an action on any member. The result is nullopt if there was no response.
  using Send = std::function<io::Task<Answer<void>>(SimRandom&, Action)>;

  // It acts in a part of the seeds, and never if the grace period is too long for a run to reach its end.
  HistoryClient(World& world, io::Duration grace, Send send, std::function<void(const std::string&)> violation);

  // Pushes the indexes. Run it before the faults, among which so many requests would rarely all succeed.
  io::Task<void> prepare();
  // Runs among the faults. It may be cancelled and started again.
  io::Task<void> run();
  // These two REQUIRE that all faults are healed. The first waits for GC, then restores every image that
  // was not purged and reads it. The second deletes and purges everything.
  io::Task<void> check();
  io::Task<void> remove_all();

 private:
  struct SignedIndex {
    oci::Tag tag;
    std::vector<Image> children;
    Image index;
    Image referrer;
    Image signature;  // Under cosign's tag.
    bool referrer_deleted = false;
    bool signature_deleted = false;
    bool promised = false;  // It was seen complete under its tag, and no purge was sent.
    bool settled = true;    // No request with an unknown outcome can still change it.
  };

  SignedIndex& draw_index();
  io::Task<bool> push(const Image& image, oci::Reference reference);
  io::Task<bool> push_all(const SignedIndex& one);
  io::Task<Answer<void>> read_all(const SignedIndex& one);
  io::Task<void> remove(SignedIndex& one, oci::Reference reference);
  io::Task<void> destroy(SignedIndex& one);
  io::Task<void> restore(SignedIndex& one, bool must_succeed);
  io::Task<Answer<void>> send(Action action) { return send_(random_, std::move(action)); }

  const io::Duration grace_;
  const Send send_;
  const std::function<void(const std::string&)> violation_;
  SimRandom random_;
  const std::size_t rounds_;
  std::deque<SignedIndex> indexes_;
  std::size_t destroyed_ = 0;
};

}  // namespace hansa::sim
