#include "store/meta/sqlite/store.h"

#include <fcntl.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <deque>
#include <set>
#include <thread>

#include "base/io/wait.h"
#include "base/mutex.h"
#include "store/meta/sqlite/log_check.h"
#include "store/meta/sqlite/vfs.h"
#include "store/meta/sqlite/writer.h"

namespace hansa::meta::sqlite {
namespace {

using CommitCompletion = io::Completion<Result<CommitOutcome>>;

// Stands for the leases of the previous process. Writer::leased_keys() returns all leased keys for it.
constexpr LeaseId earlier_leases = 0;

// Sets or removes a lock on the bytes that SQLite locks. Returns false if another program has one.
bool set_database_lock(const io::File& file, short type) {
  constexpr off_t pending_byte = 0x40000000;  // SQLite locks this byte, the reserved byte and 510 shared bytes.
  constexpr off_t lock_bytes = 512;
  struct flock lock{};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  lock.l_start = pending_byte;
  lock.l_len = lock_bytes;
  const int descriptor = file.descriptor();
  return descriptor < 0 || ::fcntl(descriptor, F_OFD_SETLK, &lock) == 0 || (errno != EAGAIN && errno != EACCES);
}

// Some FUSE file systems keep a lock after its file was closed.
struct UnlockDatabase {
  void operator()(io::File* locked) const { set_database_lock(*std::unique_ptr<io::File>(locked), F_UNLCK); }
};

class RealStore final : public Store {
 public:
  RealStore(io::Disk& disk, io::Clock& clock, Logger& log, StoreOptions options, std::vector<Projection*> projections)
      : options_(std::move(options)),
        vfs_(disk, clock),
        readers_(vfs_, options_.database),
        writer_(vfs_, options_.database, std::move(projections), log),
        feed_(std::make_shared<Feed>(options_.history, options_.history_bytes)) {}
  ~RealStore() override { close(); }

  Result<void> open() {
    vfs_.allow_backlog(options_.database.path, 0);  // An acknowledged commit must be on the disk.
    HANSA_RETURN_IF_ERROR(lock_database_file());
    HANSA_TRY(const bool unclean, vfs_.rewrite_wal(options_.database.path));
    if (unclean && options_.database.full_sync) HANSA_RETURN_IF_ERROR(check_previous_wal());
    HANSA_RETURN_IF_ERROR(writer_.open(unclean));
    if (auto dropped = writer_.drop_leased_keys(); !dropped) {
      if (dropped.error().code != ErrorCode::out_of_space) return dropped;
      unfinished_leases_.push_back(earlier_leases);  // Reads work without it.
    }
    if (lock_ == nullptr) HANSA_RETURN_IF_ERROR(lock_database_file());  // The file did not exist before.
    revision_ = writer_.revision();
    feed_->start_at(revision_);
    if (options_.own_thread) thread_ = std::thread([this] { serve(); });
    return {};
  }

  Result<std::unique_ptr<ReadTransaction>> read() override { return readers_.begin(); }
  Result<std::unique_ptr<Snapshot>> snapshot() override {
    HANSA_TRY(auto transaction, readers_.begin());
    return std::unique_ptr<Snapshot>(std::move(transaction));
  }
  Result<void> copy_to(const std::string& path) override { return copy_database(vfs_, options_.database, path); }
  // Snapshots read the file that commits write, so every acknowledged commit is already visible.
  io::Task<Result<BarrierResult>> barrier() override {
    co_return BarrierResult{.revision = revision_.load(std::memory_order_acquire)};
  }

  io::Task<Result<CommitOutcome>> commit(Commit commit) override;
  Result<std::unique_ptr<Subscription>> follow(Revision from, std::function<void(const ChangeSet&)> listener) override {
    return feed_->follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<Lease>>> lease(io::Duration ttl) override;
  void close() override;

 private:
  class LocalLease;
  Result<void> lock_database_file();
  Result<void> check_previous_wal();
  struct Waiting {
    Commit commit;
    std::optional<CommitCompletion> completion;  // Absent for the internal commits that delete the keys of a lease.
  };

  Result<void> enqueue(Waiting waiting);
  void end_lease(LeaseId id, io::Executor& executor);
  void serve();
  void drain();
  void drain_soon(io::Executor& executor);
  bool work_once();  // Returns false if there was nothing to do.
  bool leases_live(const Commit& commit) const HANSA_REQUIRES(mutex_);
  void drop_keys_of(LeaseId lease);
  bool apply_group(std::vector<Waiting>& group);

  StoreOptions options_;
  std::unique_ptr<io::File, UnlockDatabase> lock_;
  Vfs vfs_;
  ReaderPool readers_;
  Writer writer_;
  std::shared_ptr<Feed> feed_;
  std::atomic<Revision> revision_ = 0;

  Mutex mutex_;
  ConditionVariable work_;
  std::deque<Waiting> queue_ HANSA_GUARDED_BY(mutex_);
  std::vector<LeaseId> ended_leases_ HANSA_GUARDED_BY(mutex_);
  std::set<LeaseId> live_leases_ HANSA_GUARDED_BY(mutex_);
  LeaseId last_lease_ HANSA_GUARDED_BY(mutex_) = 0;
  bool closing_ HANSA_GUARDED_BY(mutex_) = false;
  std::vector<LeaseId> unfinished_leases_;  // Ended leases whose keys are not deleted yet. Used only by the writer.
  Mutex draining_;                          // Serializes drain() when there is no writer thread.
  std::shared_ptr<int> alive_ = std::make_shared<int>(0);
  std::thread thread_;
};

// Must be destroyed before the store and before the executor of the task that requested it.
class RealStore::LocalLease final : public Lease {
 public:
  LocalLease(RealStore& store, io::Executor& executor, LeaseId id) : store_(store), executor_(executor), id_(id) {}
  ~LocalLease() override { store_.end_lease(id_, executor_); }
  LeaseId id() const override { return id_; }
  bool alive() const override { return true; }

 private:
  RealStore& store_;
  io::Executor& executor_;
  LeaseId id_;
};

// The VFS keeps its locks in this process's memory. Another program that opens the database with SQLite's file locks (a
// backup tool, the sqlite3 shell) would assume that it is the only user. It would checkpoint and delete the WAL, and
// all later commits would be lost. This takes SQLite's file locks to prevent that.
Result<void> RealStore::lock_database_file() {
  auto file = vfs_.disk().open(options_.database.path, io::OpenMode::write);
  if (!file && file.error().code == ErrorCode::not_found) return {};
  if (!file) return std::move(file).error();
  if (!set_database_lock(**file, F_WRLCK)) {
    return make_error(
        ErrorCode::conflict, Subject::file,
        options_.database.path +
            " is open in another program, such as sqlite3 or a backup tool; close that program first. A "
            "network or FUSE file system may also keep the lock of a killed server until it is remounted");
  }
  lock_.reset(file->release());
  return {};
}

// Must run before SQLite opens the WAL, because SQLite silently drops everything after a corrupt frame.
Result<void> RealStore::check_previous_wal() {
  const std::string path = options_.database.path + "-wal";
  HANSA_TRY(auto log, vfs_.open(path, io::OpenMode::write));
  HANSA_TRY(auto database, vfs_.disk().open(options_.database.path, io::OpenMode::read));
  HANSA_TRY(const LogUse use, check_log(*log, *database, path));
  if (use == LogUse::read) return {};
  return empty_log(*log);
}

Result<void> RealStore::enqueue(Waiting waiting) {
  MutexLock lock(mutex_);
  if (closing_) return make_error(ErrorCode::unavailable, "the metadata store is closed");
  if (queue_.size() >= options_.max_waiting) {
    return make_error(ErrorCode::too_many, "too many metadata commits are waiting; try again later");
  }
  queue_.push_back(std::move(waiting));
  lock.unlock();  // Otherwise the writer would wake up and block on the mutex.
  work_.notify_one();
  return {};
}

io::Task<Result<CommitOutcome>> RealStore::commit(Commit commit) {
  HANSA_CO_RETURN_IF_ERROR(check_limits(commit));
  io::TaskContext& context = co_await io::current_context();
  auto wait = io::wait_for<Result<CommitOutcome>>(
      [this, &commit, executor = &context.executor()](CommitCompletion completion) -> io::Work {
        auto queued = enqueue({std::move(commit), completion});
        if (!queued) completion.complete(queued.error());
        if (queued) drain_soon(*executor);  // A queued commit cannot be cancelled.
        return nullptr;
      });
  co_return co_await wait;
}

io::Task<Result<std::unique_ptr<Lease>>> RealStore::lease(io::Duration) {
  io::TaskContext& context = co_await io::current_context();
  LeaseId id = 0;
  {
    const MutexLock guard(mutex_);
    id = ++last_lease_;
    live_leases_.insert(id);
  }
  co_return std::unique_ptr<Lease>(std::make_unique<LocalLease>(*this, context.executor(), id));
}

void RealStore::end_lease(LeaseId id, io::Executor& executor) {
  {
    const MutexLock guard(mutex_);
    live_leases_.erase(id);
    ended_leases_.push_back(id);
    work_.notify_one();
  }
  drain_soon(executor);
}

// A writer thread has already been notified. Without one, the work runs on the executor's pool, which may outlive the
// store.
void RealStore::drain_soon(io::Executor& executor) {
  if (options_.own_thread) return;
  executor.run_blocking(io::Pool::metadata, [this, alive = std::weak_ptr(alive_)] {
    if (alive.lock()) drain();
  });
}

void RealStore::close() {
  {
    const MutexLock guard(mutex_);
    closing_ = true;
    work_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

void RealStore::serve() {
  if (options_.on_own_thread) options_.on_own_thread();
  while (true) {
    {
      MutexLock lock(mutex_);
      while (!(closing_ || !queue_.empty() || !ended_leases_.empty())) work_.wait(mutex_);
    }
    if (!work_once()) return;
  }
}

void RealStore::drain() {
  const MutexLock one(draining_);
  while (work_once()) {
  }
}

bool RealStore::work_once() {
  std::vector<Waiting> group;
  std::vector<LeaseId> ended;
  {
    const MutexLock guard(mutex_);
    ended = std::exchange(ended_leases_, {});
    while (!queue_.empty() && group.size() < options_.max_group) {
      group.push_back(std::move(queue_.front()));
      queue_.pop_front();
    }
    if (ended.empty() && group.empty()) return false;
    // Accept a put only while its lease is live. The end of the lease is then processed in a later iteration.
    std::erase_if(group, [this](const Waiting& waiting) {
      mutex_.assume_held();
      const bool refused = !leases_live(waiting.commit);
      if (refused)
        waiting.completion->complete(make_error(ErrorCode::invalid, "the commit uses a lease that has expired"));
      return refused;
    });
  }
  ended.insert(ended.end(), unfinished_leases_.begin(), unfinished_leases_.end());
  unfinished_leases_.clear();
  for (const LeaseId lease : ended) drop_keys_of(lease);
  // Lease ids restart in each process, so no key may get a lease until the earlier keys are gone.
  if (std::ranges::count(unfinished_leases_, earlier_leases) > 0) {
    unfinished_leases_ = {earlier_leases};
    const Error full =
        make_error(ErrorCode::out_of_space, Subject::file, "the disk of " + options_.database.path + " is full");
    for (const Waiting& waiting : group) waiting.completion->complete(full);
    return true;
  }
  apply_group(group);
  return true;
}

bool RealStore::leases_live(const Commit& commit) const {
  return std::ranges::all_of(commit.puts, [this](const Put& put) {
    mutex_.assume_held();
    return put.lease == 0 || live_leases_.contains(put.lease);
  });
}

void RealStore::drop_keys_of(LeaseId lease) {
  auto keys = writer_.leased_keys(lease);
  if (!keys) return unfinished_leases_.push_back(lease);
  while (!keys->empty()) {
    const std::size_t count = std::min(keys->size(), max_writes - 1);
    Commit commit{.operation = "lease-end", .compares = {}, .puts = {}, .deletes = {}};
    commit.deletes.assign(keys->end() - static_cast<std::ptrdiff_t>(count), keys->end());
    keys->resize(keys->size() - count);
    std::vector<Waiting> group;
    group.push_back({std::move(commit), std::nullopt});
    if (!apply_group(group)) return unfinished_leases_.push_back(lease);
  }
}

// Returns true if every commit either succeeded or had a conflict.
bool RealStore::apply_group(std::vector<Waiting>& group) {
  std::vector<Commit> commits;
  commits.reserve(group.size());
  for (auto& waiting : group) commits.push_back(std::move(waiting.commit));
  if (commits.empty()) return true;
  auto outcomes = writer_.apply(commits);
  revision_.store(writer_.revision(), std::memory_order_release);
  for (auto& outcome : outcomes) {
    if (outcome.changes.revision != 0) feed_->publish(std::move(outcome.changes));
  }
  bool all = true;
  for (std::size_t i = 0; i < group.size(); ++i) {
    auto& result = outcomes[i].result;
    if (!result || result->status == CommitStatus::unknown) all = false;
    if (group[i].completion) group[i].completion->complete(std::move(result));
  }
  return all;
}

}  // namespace

Result<std::unique_ptr<Store>> Store::open(io::Disk& disk, io::Clock& clock, Logger& log, StoreOptions options,
                                           std::vector<Projection*> projections) {
  const std::string path = options.database.path;
  auto store = std::make_unique<RealStore>(disk, clock, log, std::move(options), std::move(projections));
  auto opened = store->open();
  if (!opened) {
    Error error = std::move(opened).error();
    if (error.code == ErrorCode::corrupt) {
      error.message = "the database " + path + " is corrupt and was left unchanged; restore it from a backup (" +
                      error.message + ")";
    }
    return error;
  }
  return std::unique_ptr<Store>(std::move(store));
}

}  // namespace hansa::meta::sqlite
