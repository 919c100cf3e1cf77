#include "cluster/managed_etcd/voter_disks.h"

#include "base/bytes.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "base/mutex.h"
#include "store/meta/etcd/latency_monitor.h"

namespace hansa::managed_etcd {
namespace {

constexpr io::Duration min_voter_sync_interval = std::chrono::milliseconds(500);  // However many nodes ask.
constexpr io::Duration voter_disk_deadline = std::chrono::milliseconds(800);

}  // namespace

class VoterDisks::Probe : public std::enable_shared_from_this<Probe> {
 public:
  Probe(io::Disk& disk, io::Clock& clock, std::string path) : disk_(disk), clock_(clock), path_(std::move(path)) {}

  // Returns true if the running fsync is overdue. Starts one if none runs.
  bool check(io::Executor& executor) {
    {
      const MutexLock guard(mutex_);
      const io::MonotonicTime now = clock_.monotonic();
      if (running_) return now - began_ >= meta::etcd::frozen_after;
      if (now - began_ < min_voter_sync_interval) return false;
      running_ = true;
      began_ = now;
    }
    executor.run_blocking(io::Pool::probes, [self = shared_from_this()] {
      if (!self->sync()) self->file_.reset();  // On a disk that fails, etcd exits, and its clients notice that.
      const MutexLock guard(self->mutex_);
      self->running_ = false;
    });
    return false;
  }

 private:
  // Overwrites the same bytes each time, so that it does not wait for the file system's journal.
  Result<void> sync() {
    if (!file_) {
      HANSA_TRY(file_, disk_.open(path_, io::OpenMode::create));
      HANSA_RETURN_IF_ERROR(disk_.remove(path_));
    }
    HANSA_RETURN_IF_ERROR(file_->write(0, as_bytes(path_)));
    return file_->sync();
  }

  io::Disk& disk_;
  io::Clock& clock_;
  const std::string path_;
  std::unique_ptr<io::File> file_;  // Only the running fsync uses it.
  Mutex mutex_;
  bool running_ HANSA_GUARDED_BY(mutex_) = false;
  io::MonotonicTime began_ HANSA_GUARDED_BY(mutex_);
};

VoterDisks::VoterDisks(io::Disk& disk, io::Clock& clock, std::string self, std::string directory)
    : self_(std::move(self)), probe_(std::make_shared<Probe>(disk, clock, std::move(directory) + "/probe-sync")) {}

io::Task<Result<io::PeerResponse>> VoterDisks::answer() {
  const bool frozen = probe_->check((co_await io::current_context()).executor());
  co_return io::PeerResponse{.result = format_json(Json::object({{"frozen", frozen}})), .body = nullptr};
}

io::Task<bool> VoterDisks::prevent_quorum(io::PeerNetwork& peers, std::vector<std::string> voters) {
  if (voters.empty()) co_return false;
  std::size_t missing = (voters.size() + 1) / 2;
  io::TaskScope scope((co_await io::current_context()).executor());
  for (const std::string& voter : voters) scope.spawn("voter's disk", ask(peers, voter, &missing, &scope));
  co_await scope.join();
  co_return missing == 0;
}

io::Task<void> VoterDisks::ask(io::PeerNetwork& peers, std::string voter, std::size_t* missing, io::TaskScope* scope) {
  io::PeerRequest request{.verb = voter_disk_verb, .arguments = "{}", .body = nullptr};
  auto call = voter == self_ ? answer() : peers.call(io::NodeId(voter), std::move(request));
  const auto reply = co_await io::with_deadline(voter_disk_deadline, std::move(call));
  const bool frozen = reply && json_member(parse_json(reply->result), "frozen") == true;
  if (frozen && *missing > 0 && --*missing == 0) scope->cancel();
}

}  // namespace hansa::managed_etcd
