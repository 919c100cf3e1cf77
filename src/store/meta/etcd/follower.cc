// Keeps the view of EtcdStore up to date. It applies the events of one watch in order, and reloads the view when
// necessary.
#include <algorithm>

#include <fmt/core.h>

#include "base/mutant.h"
#include "store/meta/etcd/load_pages.h"
#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

constexpr std::size_t load_page = 1000;  // Keys per range request.
constexpr io::Duration follow_pause = std::chrono::milliseconds(100);
constexpr io::Duration failed_save_pause = std::chrono::seconds(2);
constexpr io::Duration load_attempt = std::chrono::seconds(10);  // The deadline for one page.

// Adds the events of `reply` to `open`, grouped by revision, without `prefix` and with unpacked values.
void collect(WatchReply& reply, std::string_view prefix, Revision applied, std::map<Revision, ChangeSet>& open) {
  for (auto& event : reply.events) {
    const Revision at = event.now.mod;
    if (at <= applied) continue;  // etcd can deliver an event again or out of order (H2).
    auto& set = open[at];
    set.revision = at;
    event.now.key.erase(0, prefix.size());
    event.now.value = unpack_value(event.now.key, std::move(event.now.value));
    set.changes.push_back({.now = std::move(event.now), .deleted = event.deleted});
  }
}

// Removes and returns the complete change sets. The newest one is incomplete if more fragments follow.
std::vector<ChangeSet> take_complete(std::map<Revision, ChangeSet>& open, bool fragment) {
  std::vector<ChangeSet> out;
  while (!open.empty() && (!fragment || open.size() > 1)) {
    auto set = std::move(open.begin()->second);
    open.erase(open.begin());
    const auto key = [](const Change& change) -> const std::string& { return change.now.key; };
    std::ranges::sort(set.changes, {}, key);
    const auto repeated = std::ranges::unique(set.changes, {}, key);
    set.changes.erase(repeated.begin(), repeated.end());
    out.push_back(std::move(set));
  }
  return out;
}

}  // namespace

void EtcdStore::interrupt() {
  if (following_ != nullptr) following_->cancel();
}

// Without a minimum age, many waiting barriers would cancel each new watch before its first reply.
void EtcdStore::interrupt_older(io::Duration age) {
  if (clock_.boot() - following_since_ >= age) interrupt();
}

void EtcdStore::publish_position() {
  if (must_load_) return;  // The view was invalidated during the write and must not serve reads.
  const auto position = replica_->position();
  progress_.set({.revision = position.revision,
                 .head = {.version = position.head_version, .operation = position.head_operation},
                 .loading = false});
  update_health([&position](StoreHealth& health) {
    health.applied = position.revision;
    health.target = std::max(health.target, position.revision);
    health.loading = false;
  });
}

Result<void> EtcdStore::observe_view() {
  HANSA_TRY(const auto view, replica_->read());
  HANSA_TRY(const auto own, view->get(writer_.state().key));
  if (own != nullptr) writer_.observe(own->key, own->mod);
  return alarms_.observe(*view);
}

bool EtcdStore::resume_view(Revision revision) {
  const auto position = replica_->position();
  if (must_load_ || health().loading || position.origin.empty() || position.revision < revision) return false;
  publish_position();
  return true;
}

io::Task<void> EtcdStore::follow_loop() {
  io::TaskContext& outer = co_await io::current_context();
  while (!outer.cancelled()) {
    Result<void> ended;
    {
      io::TaskContext inner(outer.executor(), &outer);
      following_ = &inner;
      following_since_ = clock_.boot();
      auto following = follow_once();
      ended = co_await std::move(following).in(inner);
      following_ = nullptr;
    }
    if (outer.cancelled()) co_return;
    if (!ended && ended.error().code == ErrorCode::range) {
      log_.warn("etcd has compacted the history that this node's view needs; reloading the view",
                {{"error", ended.error().message}});
      must_load_ = true;
      // Peers are asked only once, because their copy may be too old as well.
      ask_peers_ = options_.peer_view != nullptr && !std::exchange(asked_peers_, true);
    } else if (!ended && ended.error().code != ErrorCode::cancelled) {
      log_.debug("the etcd watch ended; reopening it", {{"error", ended.error().message}});
      if (watched_) endpoints_.fail_over(watched_);  // Has no effect if a failover has already happened.
    }
    if (!co_await io::sleep_for(follow_pause)) co_return;
  }
}

io::Task<Result<void>> EtcdStore::follow_once() {
  if (must_load_ || replica_->position().origin.empty()) HANSA_CO_RETURN_IF_ERROR(co_await load());
  co_await lost_changes_.report(*replica_, feed_thread_);
  HANSA_CO_RETURN_IF_ERROR(observe_view());
  const auto position = replica_->position();
  applied_head_ = {.version = position.head_version, .operation = position.head_operation};
  heads_ = {};
  heads_.add(applied_head_);
  co_return co_await watch_events(position);
}

// Verifies that the view is part of etcd's history by reading `head` at the view's revision. This detects an etcd that
// was rolled back and then advanced past the view (H2d). If etcd has more commits up to that revision but agrees on the
// view's last commit, the view only lost events. Fails with ErrorCode::range if the revision was compacted.
io::Task<Result<void>> EtcdStore::verify_history(sqlite::ReplicaPosition position) {
  const HeadPosition view = applied_head_;
  auto now = co_await read_head();
  // A full etcd still serves reads of past revisions.
  if (!now && now.error().code != ErrorCode::out_of_space) co_return std::move(now).error();
  if (!now || !was_rolled_back(view, position.revision, now->version, now->operation, now->revision)) {
    HANSA_CO_TRY(const HeadPosition then, co_await head_at(position.revision));
    if (then == view) co_return {};
    if (mutant(Mutant::lost_event_undetected) && then.version >= view.version) co_return {};
    if (view.version != 0 && then.version > view.version) {
      HANSA_CO_TRY(const Revision newest, replica_mod(head_key));
      HANSA_CO_TRY(const HeadPosition last, co_await head_at(newest));
      if (last == view) {
        handle_lost_event(position.revision);
        co_return make_error(ErrorCode::unavailable, "a watch event was lost");
      }
    }
  }
  handle_rollback();
  co_return make_error(ErrorCode::unavailable, "the history of the metadata store differs from this node's view");
}

// Returns version 0 if `head` did not exist at that revision.
io::Task<Result<HeadPosition>> EtcdStore::head_at(Revision revision) {
  RangeRequest request{.key = key(head_key), .end = {}, .limit = 0, .revision = revision};
  const auto call = [&request](Channel& channel, io::Duration deadline) { return channel.range(request, deadline); };
  HANSA_CO_TRY(const RangeReply reply, co_await endpoints_.read<RangeReply>(call));
  if (reply.values.empty()) co_return HeadPosition{};
  const KeyValue& head = reply.values.front();
  co_return HeadPosition{.version = head.version, .operation = head_operation(head.value)};
}

// Works even while the view is being reloaded.
Result<Revision> EtcdStore::replica_mod(std::string_view name) {
  HANSA_TRY(const auto view, replica_->read());
  HANSA_TRY(const auto record, view->get(name));
  return record != nullptr ? record->mod : 0;
}

void EtcdStore::handle_lost_event(Revision revision) {
  must_load_ = true;
  auto stopped = progress_.state();
  stopped.loading = true;
  progress_.set(stopped);
  update_health([](StoreHealth& health) { ++health.resyncs; });
  log_.error("the etcd watch lost an event; reloading this node's view", {{"revision", revision}});
}

io::Task<Result<void>> EtcdStore::watch_events(sqlite::ReplicaPosition position) {
  watched_ = endpoints_.current();
  HANSA_CO_TRY(watch_channel_, endpoints_.new_channel());
  HANSA_CO_TRY(auto watch,
               co_await watch_channel_->watch(options_.prefix, prefix_end(options_.prefix), position.revision + 1));
  std::map<Revision, ChangeSet> open;
  bool caught_up = false;
  while (true) {
    HANSA_CO_TRY(WatchReply reply, co_await watch->next());
    if (reply.compacted != 0)
      co_return make_error(ErrorCode::range, fmt::format("compacted up to {}", reply.compacted));
    if (reply.canceled) co_return make_error(ErrorCode::unavailable, "etcd cancelled the watch: " + reply.reason);
    if (cluster_ != 0 && reply.header.cluster != 0 && reply.header.cluster != cluster_) {
      must_discard_ = must_load_ = true;
      raise_rewound(
          "the etcd cluster id differs from the one that this node's view was loaded from; reloading the view, "
          "and deleting no blob data until the alarm is cleared");
      co_return make_error(ErrorCode::unavailable, "the etcd cluster id has changed");
    }
    // Verify only after the stream is established, because any later restore breaks the stream.
    if (!caught_up) HANSA_CO_RETURN_IF_ERROR(co_await verify_history(position));
    collect(reply, options_.prefix, replica_->position().revision, open);
    auto sets = take_complete(open, reply.fragment);
    if (!sets.empty()) HANSA_CO_RETURN_IF_ERROR(co_await apply(std::move(sets)));
    // The view serves reads only after the first reply has confirmed that it belongs to this etcd.
    if (!std::exchange(caught_up, true)) publish_position();
    asked_peers_ = false;
  }
}

io::Task<Result<void>> EtcdStore::apply(std::vector<ChangeSet> sets) {
  const bool had_alarm = !alarms_.active().empty();
  for (const auto& set : sets) {
    const Sequence sequence = check_sequence(applied_head_, set);
    if (sequence == Sequence::gap) {
      handle_lost_event(set.revision);
      co_return make_error(ErrorCode::unavailable, "a watch event was lost");
    }
    heads_.add(applied_head_);
    for (const Change& change : set.changes) {
      alarms_.observe(change);
      if (!change.deleted && change.now.key.starts_with(writer_prefix)) writer_.observe(change.now.key, set.revision);
    }
    if (sequence == Sequence::foreign) {
      alarms_.raise("foreign", "another program writes to Hansa's etcd key prefix " + options_.prefix +
                                   "; no blob data is deleted until the alarm is cleared");
      HANSA_CO_RETURN_IF_ERROR(co_await alarms_.persist());
    }
  }
  auto work = [this, &sets] { return replica_->apply(sets); };
  auto applied = co_await feed_thread_.run(std::move(work));
  if (!applied) {
    if (const auto times = write_error_log_.count(clock_.boot())) {
      log_.error("failed to write this node's view of the metadata; retrying",
                 {{"error", applied.error().message}, {"count", *times}});
    }
    co_return std::move(applied).error();
  }
  publish_position();
  // The member that raised the alarm may have found an endpoint that this one must avoid too.
  if (!had_alarm && !alarms_.active().empty()) compare_now_.notify();
  for (auto& set : sets) feed_->publish(std::move(set));
  co_return {};
}

// ---- reloading the view -----------------------------------------------------------------------------------------

io::Task<Result<void>> EtcdStore::load() {
  const std::uint64_t asked = resyncs_asked_;
  auto stopped = progress_.state();
  stopped.loading = true;
  progress_.set(stopped);
  update_health([](StoreHealth& health) {
    health.loading = true;
    health.loaded_keys = 0;
  });
  remember_replaced_view();
  if (must_discard_ || alarms_.pending() == rewound_alarm) {
    HANSA_CO_RETURN_IF_ERROR(co_await alarms_.persist());
    auto save = [this] { return lost_changes_.save(*replica_); };
    if (const auto saved = co_await feed_thread_.run(std::move(save)); !saved) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(failed_save_pause));
      co_return saved;
    }
  }
  if (must_discard_) {
    auto empty = [this] { return replica_->discard(); };
    HANSA_CO_RETURN_IF_ERROR(co_await feed_thread_.run(std::move(empty)));
    discarded_ = true;
    must_discard_ = false;
  }
  Loaded loaded;
  if (std::exchange(ask_peers_, false)) {
    auto copied = co_await load_from_peer();
    if (!copied)
      log_.info("failed to copy the metadata view from a peer; loading it from etcd instead",
                {{"error", copied.error().message}});
    if (copied) loaded = *std::move(copied);
  }
  if (loaded.origin.empty()) {
    HANSA_CO_TRY(loaded, co_await load_from_etcd());
  }
  HANSA_CO_RETURN_IF_ERROR(co_await verify_replaced_view());
  auto finish = [this, &loaded] { return replica_->finish_load(loaded.revision, loaded.origin); };
  HANSA_CO_TRY(auto changes, co_await feed_thread_.run(std::move(finish)));
  replaced_.reset();
  must_load_ = asked != resyncs_asked_;
  // The keys that disappeared with a discarded view are unknown, so the change set is incomplete.
  if (std::exchange(discarded_, false)) changes.more = true;
  feed_->restart(changes);
  log_.info("loaded this node's view of the metadata",
            {{"count", health().loaded_keys}, {"revision", loaded.revision}});
  co_return {};
}

// Whatever makes a view unusable, its last commit is the only evidence of a restore that happens before it is replaced.
void EtcdStore::remember_replaced_view() {
  const auto position = replica_->position();
  if (alarms_.pending() == rewound_alarm) {
    replaced_.reset();
  } else if (!position.origin.empty() && position.head_version != 0) {
    const auto view = replica_->read();
    replaced_ = ReplacedView{.head = {.version = position.head_version, .operation = position.head_operation},
                             .head_revision = replica_mod(head_key).value_or(0),
                             .revision = position.revision,
                             .writers = view ? read_writers(**view).value_or(Writers()) : Writers()};
  }
}

// Runs after the new records have been read, so that it sees every restore that they can stem from.
io::Task<Result<void>> EtcdStore::verify_replaced_view() {
  if (!replaced_) co_return {};
  const ReplacedView view = *replaced_;
  auto now = co_await read_head();
  if (!now && now.error().code != ErrorCode::out_of_space) co_return std::move(now).error();
  if (!now || !was_rolled_back(view.head, view.revision, now->version, now->operation, now->revision)) {
    if (view.head_revision == 0) co_return {};
    auto last = co_await head_at(view.head_revision);
    if (last && *last == view.head) co_return {};
    if (!last && last.error().code != ErrorCode::range) co_return std::move(last).error();
    if (!last) {
      // The commit is compacted. In the same history, etcd has the view's writer records or newer ones, and the view
      // has every record that is not newer than that commit.
      HANSA_CO_TRY(const bool lost, co_await has_lost(view.writers, view.revision));
      auto find_change = [this]() -> Result<Revision> { return replica_->earliest_loaded_change().value_or(0); };
      HANSA_CO_TRY(const Revision earliest, co_await feed_thread_.run(std::move(find_change)));
      if (!lost && (earliest == 0 || earliest > view.head_revision)) co_return {};
    }
  }
  handle_rollback();
  co_return make_error(ErrorCode::unavailable, "the history of the metadata store differs from this node's view");
}

// Reads all pages at one revision. If that revision is compacted in the meantime, the caller starts over.
io::Task<Result<EtcdStore::Loaded>> EtcdStore::load_from_etcd() {
  auto begin = [this] { return replica_->begin_load(); };
  HANSA_CO_RETURN_IF_ERROR(co_await feed_thread_.run(std::move(begin)));
  Loaded loaded;
  LoadPages pages(options_.prefix);
  RangeRequest request{.key = {}, .end = {}, .limit = load_page};
  while (true) {
    request.key = pages.key();
    request.end = pages.end();
    const auto call = [&request](Channel& channel, io::Duration deadline) {
      return channel.range(request, std::max(deadline, load_attempt));
    };
    HANSA_CO_TRY(RangeReply reply, co_await endpoints_.read<RangeReply>(call));
    if (request.revision == 0) {
      request.revision = reply.header.revision;
      loaded = {.revision = reply.header.revision, .origin = std::to_string(reply.header.cluster)};
      if (cluster_ != 0 && cluster_ != reply.header.cluster) {
        raise_rewound(
            "the etcd cluster id differs from the one that this node's view was loaded from; reloading the "
            "view, and deleting no blob data until the alarm is cleared");
        HANSA_CO_RETURN_IF_ERROR(co_await alarms_.persist());
      }
      cluster_ = reply.header.cluster;
    }
    const bool more = pages.advance(reply, load_page);
    for (auto& record : reply.values) record.key.erase(0, options_.prefix.size());
    update_health([&reply](StoreHealth& health) {
      health.loaded_keys += reply.values.size();
      health.target = std::max(health.target, reply.header.revision);
    });
    auto work = [this, &reply] {
      for (auto& record : reply.values) record.value = unpack_value(record.key, std::move(record.value));
      return replica_->load(reply.values);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await feed_thread_.run(std::move(work)));
    if (!more) co_return loaded;
  }
}

// Like any other view, the copy is later checked against etcd by verify_history().
io::Task<Result<EtcdStore::Loaded>> EtcdStore::load_from_peer() {
  HANSA_CO_TRY(auto stale, replica_->read());
  HANSA_CO_TRY(const std::string path, co_await options_.peer_view(std::move(stale)));
  auto work = [this, &path] {
    auto loaded = load_copy(path);
    sqlite::Replica::remove_files(disk_, path);
    return loaded;
  };
  HANSA_CO_TRY(auto loaded, co_await feed_thread_.run(std::move(work)));
  update_health([](StoreHealth& health) { ++health.copied_views; });
  co_return loaded;
}

Result<EtcdStore::Loaded> EtcdStore::load_copy(const std::string& path) {
  HANSA_TRY(const auto copy, sqlite::Replica::open(disk_, clock_, log_, {.path = path}, {}));
  const auto mine = replica_->position();
  const auto theirs = copy->position();
  if (theirs.origin != mine.origin)
    return make_error(ErrorCode::corrupt, "the peer's view belongs to another etcd cluster");
  if (theirs.revision <= mine.revision)
    return make_error(ErrorCode::range, "the peer's view is not newer than this node's");
  HANSA_TRY(const auto view, copy->read());
  HANSA_RETURN_IF_ERROR(replica_->begin_load());
  std::string after;
  while (true) {
    if (closed_) return make_error(ErrorCode::cancelled, "this node is stopping");
    HANSA_TRY(const auto page, view->range("", after, load_page));
    if (page.empty()) return Loaded{.revision = theirs.revision, .origin = theirs.origin};
    after = page.back().key;
    HANSA_RETURN_IF_ERROR(replica_->load(page));
    update_health([&page](StoreHealth& health) { health.loaded_keys += page.size(); });
  }
}

}  // namespace hansa::meta::etcd
