#include "store/meta/sqlite/replica.h"

#include <algorithm>
#include <map>

#include "base/mutex.h"
#include "store/meta/leased_keys.h"
#include "store/meta/sqlite/record_sums.h"
#include "store/meta/sqlite/record_tables.h"
#include "store/meta/sqlite/view_file.h"

namespace hansa::meta::sqlite {
namespace {

constexpr std::size_t sums_page = 1000;    // Records per read when computing checksums.
constexpr std::size_t compare_page = 500;  // Records per read when comparing during a load.
constexpr std::string_view origin_table =
    "CREATE TABLE IF NOT EXISTS origin(one INTEGER PRIMARY KEY CHECK(one=1), name TEXT NOT NULL);";

// Hashes a value that is needed only for comparison.
std::string fingerprint(const std::string& value) {
  return std::to_string(std::hash<std::string>{}(value));
}

class RealReplica final : public Replica {
 public:
  RealReplica(io::Disk& disk, io::Clock& clock, Logger& log, DatabaseOptions options,
              std::vector<Projection*> projections)
      : log_(log), file_(disk, clock, log, view_options(std::move(options))), projections_(std::move(projections)) {}
  ~RealReplica() override { abandon_load(); }

  Result<void> open();

  ReplicaPosition position() const override {
    const MutexLock guard(mutex_);
    return position_;
  }
  Result<std::unique_ptr<ReadTransaction>> read() override { return file_.read(); }

  Result<void> apply(std::span<const ChangeSet> changes) override;
  Result<void> update(const std::function<Result<ReplicaUpdate>(const VersionLookup&)>& decide) override;
  Result<void> begin_load() override;
  Result<void> load(std::span<const KeyValue> page) override;
  Result<ChangeSet> finish_load(Revision revision, std::string origin) override;
  std::optional<Revision> earliest_loaded_change() const override { return earliest_change_; }
  Result<void> discard() override;
  Result<void> set_origin(std::string origin) override;
  Result<void> copy_to(const std::string& path) override { return file_.copy_to(path); }
  Result<ReplicaSums> sums(const SumRange& range) override;

 private:
  static DatabaseOptions view_options(DatabaseOptions options) {
    options.full_sync = false;
    return options;
  }
  Result<void> connect(bool check);
  Result<void> ensure_connected();
  // Runs `work` in one transaction. Any error closes the connection, so that no partial state is reused.
  template <class Work>
  Result<void> transaction(Work work);
  // Closes the connection after an error. A corrupt file is quarantined now if it has no readers, or else at the next
  // use.
  void close_after_error(const Error& error);
  Result<void> write(const ChangeSet& changes);
  Result<void> write_origin(const std::string& origin);
  Result<void> publish();
  template <class Work>
  Result<void> load_step(Work work);
  Result<void> split_load();
  void abandon_load();
  Result<void> merge(std::span<const KeyValue> page, bool last);
  Result<void> write_differences(std::span<const KeyValue> page, const std::vector<KeyValue>& old);
  Result<std::vector<KeyValue>> existing(const std::string& to, bool last);

  Logger& log_;
  ViewFile file_;
  std::vector<Projection*> projections_;
  std::unique_ptr<RealConnection> connection_;
  mutable Mutex mutex_;
  ReplicaPosition position_ HANSA_GUARDED_BY(mutex_);
  bool loading_ = false;          // The open transaction belongs to a load.
  std::size_t load_records_ = 0;  // The number of records changed in that transaction.
  std::string load_after_;        // Keys up to this one have been loaded.
  ChangeSet load_changes_;        // The changes since the last partial commit.
  // This load or an abandoned one has committed changes that listeners have not received.
  bool has_unreported_changes_ = false;
  bool was_complete_ = false;  // The replica was complete when this load began.
  std::optional<Revision> earliest_change_;
};

Result<void> RealReplica::open() {
  HANSA_TRY(const bool unclean, file_.open());
  if (unclean) log_.debug("the view was not closed cleanly; replaying its write-ahead log");
  auto ready = connect(unclean);
  const auto is_unusable = [](ErrorCode code) { return code == ErrorCode::corrupt || code == ErrorCode::unsupported; };
  if (ready || !is_unusable(ready.error().code)) return ready;
  log_.warn("failed to open this node's view of the metadata; replacing it", {{"error", ready.error().message}});
  HANSA_RETURN_IF_ERROR(file_.quarantine());
  HANSA_RETURN_IF_ERROR(connect(false));
  file_.set_complete();  // No reader has seen the old contents, so the empty file may be read.
  return {};
}

Result<void> RealReplica::connect(bool check) {
  HANSA_TRY(connection_, file_.connect(RealConnection::Role::writer));
  const auto ready = [this, check]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(create_record_tables(*connection_, file_.path()));
    if (check) HANSA_RETURN_IF_ERROR(check_structure(*connection_));
    HANSA_RETURN_IF_ERROR(connection_->execute(origin_table));
    HANSA_TRY(const auto revision, get_meta(*connection_, "revision"));
    HANSA_RETURN_IF_ERROR(prepare_projections(*connection_, projections_, static_cast<Revision>(revision)));
    return publish();
  }();
  if (!ready) connection_.reset();
  return ready;
}

Result<void> RealReplica::ensure_connected() {
  abandon_load();
  if (file_.damaged()) {
    connection_.reset();
    HANSA_RETURN_IF_ERROR(file_.quarantine());
  }
  return connection_ ? Result<void>{} : connect(false);
}

void RealReplica::close_after_error(const Error& error) {
  static_cast<void>(connection_->execute("ROLLBACK").has_value());  // The error may already have caused a rollback.
  connection_.reset();
  if (error.code != ErrorCode::corrupt) return;
  file_.note_damage();
  auto begun = file_.quarantine();
  if (begun) begun = connect(false);
  if (!begun)
    log_.warn("failed to quarantine the corrupt view; retrying at its next use", {{"error", begun.error().message}});
}

template <class Work>
Result<void> RealReplica::transaction(Work work) {
  HANSA_RETURN_IF_ERROR(ensure_connected());
  auto done = connection_->run("BEGIN IMMEDIATE");
  if (done) done = work();
  if (done) done = connection_->run("COMMIT");
  if (done) done = publish();
  if (!done) close_after_error(done.error());
  return done;
}

// Updates position_ from the committed state.
Result<void> RealReplica::publish() {
  ReplicaPosition now;
  HANSA_TRY(const auto revision, get_meta(*connection_, "revision"));
  now.revision = static_cast<Revision>(revision);
  {
    HANSA_TRY(auto read, connection_->prepare("SELECT v,n FROM kv WHERE k=?1"));
    read.bind(1, head_key);
    HANSA_TRY(const bool row, read.step());
    if (row) {
      now.head_operation = head_operation(as_text(read.column_blob(0)));
      now.head_version = static_cast<std::uint64_t>(read.column_int(1));
    }
  }
  {
    HANSA_TRY(auto read, connection_->prepare("SELECT name FROM origin"));
    HANSA_TRY(const bool row, read.step());
    if (row) now.origin = std::string(read.column_text(0));
  }
  const MutexLock guard(mutex_);
  position_ = std::move(now);
  return {};
}

Result<void> RealReplica::write(const ChangeSet& changes) {
  for (const Change& change : changes.changes) {
    if (change.deleted) {
      HANSA_TRY(auto remove, connection_->prepare("DELETE FROM kv WHERE k=?1"));
      HANSA_RETURN_IF_ERROR(remove.bind(1, std::string_view(change.now.key)).run());
      continue;
    }
    HANSA_TRY(auto put, connection_->prepare("INSERT OR REPLACE INTO kv(k,v,c,m,n,l) VALUES(?1,?2,?3,?4,?5,0)"));
    put.bind(1, std::string_view(change.now.key)).bind(2, as_bytes(change.now.value));
    put.bind(3, static_cast<std::int64_t>(change.now.create)).bind(4, static_cast<std::int64_t>(change.now.mod));
    HANSA_RETURN_IF_ERROR(put.bind(5, static_cast<std::int64_t>(change.now.version)).run());
  }
  for (auto* projection : projections_) HANSA_RETURN_IF_ERROR(projection->apply(*connection_, changes));
  return {};
}

Result<void> RealReplica::apply(std::span<const ChangeSet> changes) {
  HANSA_RETURN_IF_ERROR(ensure_connected());
  if (!file_.complete()) return make_error(ErrorCode::unavailable, "the view was reset and has not been reloaded yet");
  const Revision from = position().revision;
  const auto is_new = [from](const ChangeSet& set) { return set.revision > from; };
  if (std::ranges::none_of(changes, is_new)) return {};
  return transaction([&]() -> Result<void> {
    Revision last = from;
    for (const ChangeSet& set : changes) {
      if (set.revision <= last) continue;
      HANSA_RETURN_IF_ERROR(write(set));
      last = set.revision;
    }
    return set_meta(*connection_, "revision", static_cast<std::int64_t>(last));
  });
}

Result<void> RealReplica::update(const std::function<Result<ReplicaUpdate>(const VersionLookup&)>& decide) {
  HANSA_RETURN_IF_ERROR(ensure_connected());
  if (!file_.complete()) return make_error(ErrorCode::unavailable, "the view was reset and has not been reloaded yet");
  const VersionLookup lookup = [this](const std::string& key) -> Result<KeyValue> {
    HANSA_TRY(auto read, connection_->prepare("SELECT c,m,n FROM kv WHERE k=?1"));
    HANSA_TRY(const bool row, read.bind(1, std::string_view(key)).step());
    if (!row) return KeyValue{.key = key, .value = {}};
    return KeyValue{key, std::string(), static_cast<Revision>(read.column_int(0)),
                    static_cast<Revision>(read.column_int(1)), static_cast<std::uint64_t>(read.column_int(2))};
  };
  return transaction([&]() -> Result<void> {
    HANSA_TRY(const ReplicaUpdate next, decide(lookup));
    for (const ChangeSet& set : next.changes) HANSA_RETURN_IF_ERROR(write(set));
    HANSA_RETURN_IF_ERROR(write_origin(next.origin));
    if (next.changes.empty()) return {};
    return set_meta(*connection_, "revision", static_cast<std::int64_t>(next.changes.back().revision));
  });
}

// ---- reloading --------------------------------------------------------------------------------------------------

Result<void> RealReplica::begin_load() {
  HANSA_RETURN_IF_ERROR(ensure_connected());
  load_after_.clear();
  load_changes_ = {};
  load_records_ = 0;
  was_complete_ = !position().origin.empty();
  auto begun = connection_->run("BEGIN IMMEDIATE");
  if (!begun) {
    close_after_error(begun.error());
    return begun;
  }
  loading_ = true;
  return {};
}

void RealReplica::abandon_load() {
  if (!loading_) return;
  loading_ = false;
  static_cast<void>(connection_->execute("ROLLBACK").has_value());
}

template <class Work>
Result<void> RealReplica::load_step(Work work) {
  if (!loading_) return make_error(ErrorCode::conflict, "no load of the view is in progress; start it again");
  auto done = work();
  if (done) return done;
  loading_ = false;
  close_after_error(done.error());
  return done;
}

// Commits the part loaded so far. It also clears the origin, so that a process that opens the file after a crash
// reloads it.
Result<void> RealReplica::split_load() {
  HANSA_RETURN_IF_ERROR(connection_->execute("DELETE FROM origin;COMMIT;"));
  load_changes_ = {};
  has_unreported_changes_ = true;
  HANSA_RETURN_IF_ERROR(publish());
  load_records_ = 0;
  return connection_->run("BEGIN IMMEDIATE");
}

// Returns the stored records in (load_after_, to], or all remaining ones if `last` is set, but at most
// load_comparison_limit. Values are replaced by their fingerprints.
Result<std::vector<KeyValue>> RealReplica::existing(const std::string& to, bool last) {
  std::vector<KeyValue> out;
  std::string after = load_after_;
  while (true) {
    HANSA_TRY(auto page, records_after(*connection_, after, compare_page));
    if (page.empty()) return out;
    after = page.back().key;
    for (auto& record : page) {
      if ((!last && record.key > to) || out.size() == load_comparison_limit) return out;
      record.value = fingerprint(record.value);
      out.push_back(std::move(record));
    }
  }
}

// Millions of records may have been deleted between two keys of the page, so the comparison runs in parts.
Result<void> RealReplica::merge(std::span<const KeyValue> page, bool last) {
  const std::string to = page.empty() ? std::string() : page.back().key;
  while (true) {
    HANSA_TRY(const auto old, existing(to, last));
    if (old.size() < load_comparison_limit) return write_differences(page, old);
    const auto rest = std::ranges::upper_bound(page, old.back().key, {}, &KeyValue::key);
    HANSA_RETURN_IF_ERROR(write_differences({page.begin(), rest}, old));
    page = {rest, page.end()};
    load_after_ = old.back().key;
    if (load_records_ >= load_transaction_limit) HANSA_RETURN_IF_ERROR(split_load());
  }
}

Result<void> RealReplica::write_differences(std::span<const KeyValue> page, const std::vector<KeyValue>& old) {
  std::map<std::string_view, const KeyValue*> before;
  for (const auto& record : old) before.emplace(record.key, &record);
  // The final revision is not known yet, so use one that is later than the old state.
  ChangeSet changes{.revision = position().revision + 1, .changes = {}};
  for (const auto& record : page) {
    changes.revision = std::max(changes.revision, record.mod);
    const auto known = before.find(record.key);
    // Compare values too, because after a restore another history may have reached the same revision.
    const bool same =
        known != before.end() && known->second->mod == record.mod && known->second->value == fingerprint(record.value);
    if (!same) changes.changes.push_back({.now = record, .deleted = false});
    if (!same && was_complete_ && !is_leased_key(record.key))
      earliest_change_ = std::min(earliest_change_.value_or(record.mod), record.mod);
    if (known != before.end()) before.erase(known);
  }
  for (const auto& [key, record] : before) {
    Change gone{.now = {}, .deleted = true};
    gone.now.key = std::string(key);
    gone.now.mod = changes.revision;
    changes.changes.push_back(std::move(gone));
  }
  std::ranges::sort(changes.changes, {}, [](const Change& change) -> const std::string& { return change.now.key; });
  if (changes.changes.empty()) return {};
  HANSA_RETURN_IF_ERROR(write(changes));
  load_records_ += changes.changes.size();
  for (auto& change : changes.changes) load_changes_.changes.push_back(std::move(change));
  return {};
}

Result<void> RealReplica::load(std::span<const KeyValue> page) {
  if (page.empty()) return {};
  return load_step([&]() -> Result<void> {
    const bool ordered = std::ranges::is_sorted(page, {}, &KeyValue::key) && page.front().key > load_after_;
    if (!ordered) return make_error(ErrorCode::invalid, "the pages of a load must be in key order");
    HANSA_RETURN_IF_ERROR(merge(page, false));
    load_after_ = page.back().key;
    return load_records_ >= load_transaction_limit ? split_load() : Result<void>{};
  });
}

Result<ChangeSet> RealReplica::finish_load(Revision revision, std::string origin) {
  HANSA_RETURN_IF_ERROR(load_step([&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(merge({}, true));
    for (auto* projection : projections_) HANSA_RETURN_IF_ERROR(projection->history_lost(*connection_, revision));
    HANSA_RETURN_IF_ERROR(write_origin(origin));
    HANSA_RETURN_IF_ERROR(set_meta(*connection_, "revision", static_cast<std::int64_t>(revision)));
    HANSA_RETURN_IF_ERROR(connection_->run("COMMIT"));
    return publish();
  }));
  loading_ = false;
  earliest_change_.reset();
  file_.set_complete();
  ChangeSet result = std::exchange(load_changes_, {});
  result.revision = revision;
  result.more = std::exchange(has_unreported_changes_, false);
  if (result.more) result.changes.clear();
  return result;
}

Result<void> RealReplica::write_origin(const std::string& origin) {
  HANSA_TRY(auto write, connection_->prepare("INSERT OR REPLACE INTO origin(one,name) VALUES(1,?1)"));
  return write.bind(1, std::string_view(origin)).run();
}

Result<void> RealReplica::set_origin(std::string origin) {
  return transaction([&] { return write_origin(origin); });
}

Result<void> RealReplica::discard() {
  earliest_change_.reset();
  return transaction([this]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(connection_->execute("DELETE FROM kv;DELETE FROM origin;"));
    for (auto* projection : projections_) HANSA_RETURN_IF_ERROR(projection->create(*connection_));
    return set_meta(*connection_, "revision", 0);
  });
}

// ---- for peers --------------------------------------------------------------------------------------------------

Result<ReplicaSums> RealReplica::sums(const SumRange& range) {
  RecordSums sums;
  // One transaction keeps all records at one revision. The caller limits how often and how much is read.
  HANSA_TRY(auto view, file_.read());
  std::string after = range.after;
  std::size_t count = 0;
  while (true) {
    HANSA_TRY(const auto page, records_after(view->connection(), after, sums_page));
    for (const auto& record : page) {
      const bool beyond = !range.to.empty() && record.key > range.to;
      if (beyond) return ReplicaSums{.revision = view->revision(), .last = {}, .sums = sums.take()};
      if (sums.add(record)) ++count;
      if (count >= range.limit) return ReplicaSums{view->revision(), record.key, sums.take()};
    }
    if (page.empty()) return ReplicaSums{.revision = view->revision(), .last = {}, .sums = sums.take()};
    after = page.back().key;
  }
}

}  // namespace

void Replica::remove_files(io::Disk& disk, const std::string& path) {
  for (const char* part : {"", "-wal", "-shm"}) {
    static_cast<void>(disk.remove(path + part).has_value());  // Usually the file does not exist.
  }
}

Result<std::unique_ptr<Replica>> Replica::open(io::Disk& disk, io::Clock& clock, Logger& log, DatabaseOptions options,
                                               std::vector<Projection*> projections) {
  auto replica = std::make_unique<RealReplica>(disk, clock, log, std::move(options), std::move(projections));
  HANSA_RETURN_IF_ERROR(replica->open());
  return std::unique_ptr<Replica>(std::move(replica));
}

}  // namespace hansa::meta::sqlite
