#include "store/blob/chain/receiver.h"

#include <algorithm>
#include <utility>

#include "base/io/stall_timeout.h"

namespace hansa::chain {
namespace {

// A waiting read notices a new source within this time.
constexpr io::Duration reassignment_check_interval = std::chrono::milliseconds(100);
// A report may be lost on a full link, so a receiver that gets bytes gives the tracker another chance.
constexpr int max_report_timeouts = 2;

bool is_refusal(const Error& error) {
  return error.code == ErrorCode::not_found || error.code == ErrorCode::precondition ||
         error.code == ErrorCode::too_many;
}

// By the end of the second transfer, a suspect that was itself a victim has long noticed its own mismatch.
bool can_judge_suspect(const Report& report) {
  return !report.suspect.empty() && report.suspect != origin && report.received == report.size;
}

// Runs `step`, and fails with ErrorCode::timeout as soon as `is_obsolete` returns true.
template <class T>
io::Task<Result<T>> unless(std::function<bool()> is_obsolete, io::Task<Result<T>> step) {
  io::ProgressCounter checks = [is_obsolete = std::move(is_obsolete), count = std::uint64_t{0}]() mutable {
    return is_obsolete() ? count : ++count;
  };
  return io::with_stall_timeout([] { return reassignment_check_interval; }, std::move(checks), std::move(step));
}

}  // namespace

Error as_peer_error(const Error& error) {
  return error.code == ErrorCode::cancelled ? error : make_error(ErrorCode::disconnected, error.message);
}

Receiver::Receiver(Chains& chains, Options options) : chains_(chains), options_(std::move(options)) {
  Mismatches earlier = chains.mismatches(options_.key);
  report_ = {.size = options_.size.value_or(0), .restarts = earlier.count, .suspect = std::move(earlier.suspect)};
}

std::shared_ptr<Receiver> Receiver::begin(Chains& chains, Options options) {
  const auto receiver = std::make_shared<Receiver>(chains, std::move(options));
  const Options& own = receiver->options_;
  receiver->is_listed_ = own.forwards && own.size.value_or(min_tracked_size) >= min_tracked_size;
  receiver->forwards_ = own.forwards && chains.add_receiver(own.key, receiver);
  if (!receiver->forwards_) receiver->is_listed_ = false;
  return receiver;
}

// ---- Finding a source -------------------------------------------------------------------------------------------

// Main path: the choice of the source of a transfer.
io::Task<Result<std::optional<blob::Transfer>>> Receiver::open(std::uint64_t offset, std::function<bool()> has_client) {
  if (offset > 0 && !options_.forwards) {
    // The earlier bytes may come from an unknown source, so a mismatch says nothing about the next one.
    const MutexLock guard(mutex_);
    if (senders_.empty()) senders_.emplace(origin);
  }
  while (true) {
    if (!has_client || has_client()) make_urgent();

    // 1. Without a source, ask the tracker. Its reply has the bytes if it chooses itself.
    std::optional<std::string> source = next_source();
    Result<Reply> reply = Reply{.wait = true};
    if (!source) {
      reply = co_await join(offset);
      if (!reply) co_return std::move(reply).error();
      if (reply->origin_error) co_return *std::move(reply->origin_error);
      const MutexLock guard(mutex_);
      told_to_wait_ = !reply->source;
      if (told_to_wait_) continue;
      source = opened_ = report_.source = reply->source;
      report_.urgent = report_.urgent || reply->urgent;
      if (!reply->size) reply = Reply{.wait = true};
    }
    bool starts_reports = false;
    {
      const MutexLock guard(mutex_);
      starts_reports = is_listed_ && !std::exchange(reports_, true);
    }
    if (starts_reports) chains_.spawn(keep_reporting(shared_from_this()));
    if (*source == origin) co_return std::nullopt;

    // 2. Ask the source, unless the tracker chooses another one meanwhile.
    if (reply->wait) reply = co_await read_from(*source, offset);
    if (!reply && reply.error().code == ErrorCode::cancelled) co_return std::move(reply).error();
    if (must_reopen() || (reply && reply->wait)) continue;
    if (auto transfer = reply ? accept(*source, *reply, offset) : std::nullopt) co_return transfer;
    drop_source(*source, reply ? "the reply has a wrong size or no bytes" : reply.error().message);
  }
}

// Returns nullopt if the tracker must choose.
std::optional<std::string> Receiver::next_source() {
  const io::MonotonicTime now = chains_.clock_.monotonic();
  const bool prefers_origin = group().prefers_origin();
  const MutexLock guard(mutex_);
  stays_at_origin_ = stays_at_origin_ || prefers_origin;
  if (!progressed_at_) progressed_at_ = now;
  const std::uint64_t max_mismatches = is_listed_ ? max_mismatches_in_chain : 1;
  stays_at_origin_ = stays_at_origin_ || fruitless_ >= max_failed_sources || report_.restarts >= max_mismatches ||
                     now - *progressed_at_ >= max_wait_in_chain;
  if (stays_at_origin_) report_.source = origin;
  opened_urgent_ = report_.urgent;
  return opened_ = report_.source;
}

// The reply lacks a source if the caller should ask again. Fails only with ErrorCode::cancelled.
io::Task<Result<Reply>> Receiver::join(std::uint64_t offset) {
  Report own = report();
  std::set<std::string> tried;
  if (!is_listed_) tried.insert(own.failed.begin(), own.failed.end());
  // An owner that started now would have to fetch all earlier bytes before it could help.
  Request request{.offset = offset, .start = offset == 0 && own.restarts == 0, .urgent = own.urgent};
  if (is_listed_) request.report = std::move(own);
  while (true) {
    const auto tracker = find_tracker(tried);
    auto reply = co_await ask_tracker(tracker, request);
    if (reply && !is_listed_ && reply->size) reply->source = tracker;
    if (reply && (reply->source || reply->wait || reply->origin_error)) co_return reply;
    if (!reply && reply.error().code == ErrorCode::cancelled) co_return reply;
    if (!tracker) co_return Reply{.source = std::string(origin)};
    if (!reply && !is_refusal(reply.error())) suspend_after(*tracker, reply.error());
  }
}

io::Task<Result<Reply>> Receiver::read_from(std::string source, std::uint64_t offset) {
  {
    const MutexLock guard(mutex_);
    if (!waiting_since_) waiting_since_ = chains_.clock_.monotonic();
  }
  auto call = group().call(std::move(source), {.offset = offset, .urgent = is_urgent()});
  co_return co_await unless([this] { return must_reopen(); }, std::move(call));
}

std::optional<blob::Transfer> Receiver::accept(const std::string& source, Reply reply, std::uint64_t offset) {
  const MutexLock guard(mutex_);
  const bool knows_size = options_.size || offset > 0;
  if (!reply.size || *reply.size < offset || (knows_size && *reply.size != report_.size)) return std::nullopt;
  if (*reply.size > offset && reply.body == nullptr) return std::nullopt;
  senders_.insert(source);
  return blob::Transfer{.size = *reply.size, .body = std::move(reply.body)};
}

void Receiver::drop_source(const std::string& source, const std::string& reason) {
  chains_.log_.info("failed to read a blob from another node, and will use another source",
                    {{"peer", source}, {"digest", options_.key.digest.text()}, {"error", reason}});
  group().count_failure();
  const MutexLock guard(mutex_);
  if (report_.failed.size() >= max_failed_sources) report_.failed.erase(report_.failed.begin());
  report_.failed.push_back(source);
  ++fruitless_;
  if (report_.source == source) report_.source.reset();
}

// ---- Reading ----------------------------------------------------------------------------------------------------

bool Receiver::must_reopen() const {
  const bool prefers_origin = group().prefers_origin();
  const MutexLock guard(mutex_);
  // The source must learn of a client too, because it sends other transfers with a low priority.
  return report_.source != opened_ || (opened_ != origin && (prefers_origin || report_.urgent != opened_urgent_));
}

io::Task<Result<std::size_t>> Receiver::watch(io::Task<Result<std::size_t>> read) {
  if (must_reopen()) co_return make_error(ErrorCode::disconnected, "the transfer continues from another source");
  {
    const MutexLock guard(mutex_);
    if (!waiting_since_) waiting_since_ = chains_.clock_.monotonic();
    if (opened_ == origin) senders_.emplace(origin);
  }
  auto count = co_await unless([this] { return must_reopen(); }, std::move(read));
  const MutexLock guard(mutex_);
  if (count) waiting_since_.reset();
  co_return count;
}

void Receiver::advance(std::uint64_t received) {
  const MutexLock guard(mutex_);
  if (received <= report_.received) return;
  report_.received = received;
  progressed_at_ = chains_.clock_.monotonic();
  fruitless_ = 0;
  waiting_since_.reset();
}

bool Receiver::recover(const Error& error) {
  if (error.code == ErrorCode::cancelled) return false;
  const bool is_obsolete = must_reopen();
  std::optional<std::string> source;
  bool used_peers = false;
  {
    const MutexLock guard(mutex_);
    source = opened_;
    used_peers = senders_.size() > senders_.count(std::string(origin));
    if (is_obsolete || source != origin) waiting_since_.reset();
  }
  if (error.code == ErrorCode::invalid) {
    restart();
    return used_peers;
  }
  if (is_obsolete) return true;
  if (!source || *source == origin) return false;
  // The tracker has found no fault with a listed receiver's source, so the origin is the cause of the user's timeout.
  if (error.code != ErrorCode::timeout || !is_listed_) drop_source(*source, error.message);
  return true;
}

void Receiver::restart() {
  std::set<std::string> senders;
  {
    const MutexLock guard(mutex_);
    senders = std::exchange(senders_, {});
  }
  const bool used_peers = senders.size() > senders.count(std::string(origin));
  Mismatches all = chains_.add_mismatch(options_.key, senders.size() == 1 ? *senders.begin() : std::string());
  chains_.ask_to_check(options_.group, {senders.begin(), senders.end()});
  if (used_peers) {
    chains_.log_.warn("received blob data that does not match the digest; the peer or its own source is the cause",
                      {{"peer", all.suspect}, {"digest", options_.key.digest.text()}});
  }
  const MutexLock guard(mutex_);
  report_ = {.size = options_.size.value_or(0),
             .urgent = report_.urgent,
             .restarts = all.count,
             .suspect = std::move(all.suspect)};
  offer_.reset();
}

void Receiver::make_urgent() {
  const MutexLock guard(mutex_);
  report_.urgent = true;
}

bool Receiver::is_urgent() const {
  const MutexLock guard(mutex_);
  return report_.urgent;
}

// ---- Forwarding -------------------------------------------------------------------------------------------------

void Receiver::offer(std::uint64_t size, Offer offer) {
  const MutexLock guard(mutex_);
  report_.size = size;
  offer_ = std::move(offer);
  offered_.notify();
}

bool Receiver::has_bytes() const {
  const MutexLock guard(mutex_);
  return offer_.has_value();
}

bool Receiver::awaits_owner() const {
  const MutexLock guard(mutex_);
  return told_to_wait_ && !report_.source;
}

io::Task<bool> Receiver::await_bytes(io::Duration limit) {
  const auto is_decided = [this] {
    mutex_.assume_held();
    return offer_ || report_.complete || report_.gone;
  };
  co_return (co_await offered_.wait(is_decided, limit)).value_or(false);
}

io::Task<Result<blob::Transfer>> Receiver::forward(std::uint64_t offset) {
  std::optional<Offer> offer;
  std::uint64_t size = 0;
  {
    const MutexLock guard(mutex_);
    offer = offer_;
    size = report_.size;
  }
  if (!offer || offset > size) co_return make_error(ErrorCode::not_found, Subject::blob, "the transfer has ended");
  HANSA_CO_TRY(auto body, co_await offer->open(offset));
  co_return blob::Transfer{.size = size, .body = std::move(body)};
}

void Receiver::finish(bool complete) {
  {
    const MutexLock guard(mutex_);
    if (report_.complete || report_.gone) return;
    (complete ? report_.complete : report_.gone) = true;
    if (complete) report_.received = report_.size;
    if (!complete) offer_.reset();  // A request that has just found this receiver may still use a complete one.
    offered_.notify();
  }
  if (forwards_) chains_.remove_receiver(options_.key);
  if (const Report last = report(); !is_listed_ && can_judge_suspect(last)) {
    chains_.spawn(ask_suspect(shared_from_this(), last.suspect));
  }
  finished_signal_.notify();
}

// ---- Reporting --------------------------------------------------------------------------------------------------

Report Receiver::report() const {
  const bool avoided = group().is_avoided();
  const MutexLock guard(mutex_);
  Report report = report_;
  report.avoided = avoided;
  if (offer_ && offer_->first) report.first = offer_->first();
  if (waiting_since_) report.idle_ms = io::milliseconds_in(chains_.clock_.monotonic() - *waiting_since_);
  return report;
}

// Returns the next node to try, or nullopt if that is this one.
std::optional<std::string> Receiver::find_tracker(std::set<std::string>& tried) const {
  if (tried.size() >= max_tracker_attempts) return std::nullopt;
  for (std::string& node : group().trackers()) {
    if (!is_suspended(node) && tried.insert(node).second) return std::move(node);
  }
  return std::nullopt;
}

io::Task<Result<Reply>> Receiver::ask_tracker(std::optional<std::string> tracker, Request request) {
  if (tracker) co_return co_await group().call(*std::move(tracker), std::move(request));
  if (!request.report) co_return Reply{};
  co_return chains_.track(options_.key, group().self(), *std::move(request.report));
}

bool Receiver::is_suspended(const std::string& node) const {
  return chains_.peers_.use_of(io::NodeId(node), io::PeerWork::chains, chains_.clock_.monotonic()) ==
         io::PeerUse::never;
}

void Receiver::suspend_after(const std::string& tracker, const Error& error) {
  chains_.log_.info("failed to report to the tracker of a blob, and will use the next one",
                    {{"peer", tracker}, {"digest", options_.key.digest.text()}, {"error", error.message}});
  group().count_failure();
  chains_.peers_.penalise(io::NodeId(tracker), io::PeerCause::failed_tracker, chains_.clock_.monotonic(),
                          error.code == ErrorCode::timeout ? silent_tracker_suspension : failed_tracker_suspension);
}

void Receiver::suspend_culprit(const std::string& node) {
  if (!is_suspended(node)) {
    chains_.log_.error("a peer sent blob data that does not match the digest",
                       {{"peer", node}, {"digest", options_.key.digest.text()}});
  }
  chains_.peers_.penalise(io::NodeId(node), io::PeerCause::wrong_bytes, chains_.clock_.monotonic(), wrong_bytes_memory);
}

// A receiver that is not listed reads only from trackers, so its suspect is one.
io::Task<void> Receiver::ask_suspect(std::shared_ptr<Receiver> self, std::string suspect) {
  Request request{.report = Report{.gone = true, .suspect = suspect}};
  const auto reply = co_await io::with_deadline(report_timeout, self->group().call(suspect, std::move(request)));
  if (reply && reply->suspect_is_culprit) self->suspend_culprit(suspect);
}

io::Task<void> Receiver::keep_reporting(std::shared_ptr<Receiver> self) {
  int timeouts = 0;
  for (bool is_last = false; !is_last;) {
    if (!co_await self->finished_signal_.wait(report_interval)) break;
    const Report latest = self->report();
    is_last = latest.complete || latest.gone;
    if (is_last || latest.source) co_await self->report_once(timeouts);  // Otherwise open() is asking the tracker.
  }
}

io::Task<void> Receiver::report_once(int& timeouts) {
  const Report sent = report();
  std::set<std::string> tried = refused_by_;
  const auto tracker = find_tracker(tried);
  const auto reply = co_await io::with_deadline(report_timeout, ask_tracker(tracker, {.report = sent}));
  if (!reply) {
    if (!tracker || reply.error().code == ErrorCode::cancelled) co_return;
    // The tracker works, and may refuse only this transfer, for example because its grant has expired.
    if (is_refusal(reply.error())) {
      refused_by_.insert(*tracker);
      co_return;
    }
    const bool is_stalled = report().idle_ms >= io::milliseconds_in(max_unexplained_wait);
    if (reply.error().code == ErrorCode::timeout && !is_stalled && ++timeouts < max_report_timeouts) co_return;
    timeouts = 0;
    suspend_after(*tracker, reply.error());
    if (is_stalled && sent.source == tracker) drop_source(*tracker, reply.error().message);
    co_return;
  }
  timeouts = 0;
  if (can_judge_suspect(sent) && reply->suspect_is_culprit) suspend_culprit(sent.suspect);
  const MutexLock guard(mutex_);
  report_.urgent = report_.urgent || reply->urgent;
  const bool is_current = report_.source == sent.source && report_.restarts == sent.restarts;
  if (!reply->source || reply->source == sent.source || !is_current || stays_at_origin_) co_return;
  report_.source = reply->source;
  chains_.log_.info("moved to another source of a blob",
                    {{"peer", *reply->source == origin ? "the origin" : *reply->source},
                     {"digest", options_.key.digest.text()},
                     {"bytes", sent.received}});
}

}  // namespace hansa::chain
