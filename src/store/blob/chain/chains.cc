#include "store/blob/chain/chains.h"

#include <algorithm>
#include <utility>

#include "store/blob/chain/receiver.h"

namespace hansa::chain {
namespace {

std::string text_of(const blob::FetchKey& key) {
  return key.digest.text() + " " + key.domain;
}

Error not_supplied(const blob::FetchKey& key) {
  return make_error(ErrorCode::not_found, Subject::blob, "this node cannot supply blob " + key.digest.text());
}

// Adds the bytes of a stored copy to a reply.
Result<Reply> with_copy(Reply reply, std::shared_ptr<blob::BlobReader> copy, std::uint64_t offset) {
  if (offset > copy->size()) return make_error(ErrorCode::precondition, Subject::blob, "the offset is too large");
  reply.size = copy->size();
  reply.complete = !copy->is_partial();
  reply.body = std::make_shared<blob::ReaderBody>(copy, offset);
  reply.stored = std::move(copy);
  return reply;
}

// The node may still be storing the blob. One that does not know the request refuses it.
io::Task<void> request_check(std::shared_ptr<Group> group, std::string node) {
  constexpr int max_attempts = 10;
  for (int attempt = 0; attempt < max_attempts; ++attempt) {
    const auto reply = co_await io::with_deadline(report_timeout, group->call(node, {.check = true}));
    if (!reply || !reply->wait) co_return;
    if (!co_await io::sleep_for(report_interval)) co_return;
  }
}

}  // namespace

// Main path: the answer to another node of a chain.
io::Task<Result<Reply>> Chains::answer(blob::FetchKey key, std::string self, std::string from, Request request,
                                       Supplier supplier) {
  if (request.check) co_return co_await check_copy(std::move(key), std::move(supplier));
  if (request.report ? from.empty() || from == self : !request.offset) {
    co_return make_error(ErrorCode::invalid, Subject::request, "the request of the other node is malformed");
  }
  // 1. Find what this node has: a running transfer or a copy. A transfer ends only after it has stored its copy.
  //    A transfer that waits for another owner does not count, because that node may be waiting for this one (T9).
  std::shared_ptr<Receiver> running = find_receiver(key);
  const bool awaits_owner = running && running->awaits_owner();
  if (awaits_owner) running = nullptr;
  std::shared_ptr<blob::BlobReader> copy;
  if (!running && request.offset) copy = (co_await supplier.open()).value_or(nullptr);

  // 2. As the owner, become the head of a new chain. Other nodes join only when the origin has answered, so that they
  //    do not all repeat a request that it refuses.
  const bool needs_head = running ? !running->has_bytes() : !awaits_owner && !copy && !is_tracking(key);
  if (request.start && request.offset && needs_head && supplier.fetch) {
    const auto started = co_await io::with_deadline(max_answer_wait, supplier.fetch());
    if (!started && started.error().code == ErrorCode::cancelled) co_return started.error();
    if (!started && started.error().code == ErrorCode::timeout) co_return Reply{.wait = true};
    if (!started) co_return Reply{.origin_error = started.error()};
    running = find_receiver(key);
    if (!running) copy = (co_await supplier.open()).value_or(nullptr);
    if (running) {
      if (!co_await running->await_bytes(max_answer_wait)) co_return Reply{.wait = true};
    }
  }

  // 3. As the tracker, choose the source of the other node.
  Reply reply;
  if (request.report) {
    std::optional<Report> own;
    if (running) own = running->report();
    const std::uint64_t restarts = mismatches(key).count;
    if (copy) own = Report{.size = copy->size(), .received = copy->size(), .complete = true, .restarts = restarts};
    const bool is_suspect = request.report->suspect == self;
    HANSA_CO_TRY(reply, track(key, from, *std::move(request.report), self, std::move(own)));
    if (is_suspect) reply.suspect_is_culprit = restarts == 0;  // The list may have begun after its own mismatch.
    if (!request.offset || reply.source != self) co_return reply;
  }

  // 4. As a source, send the bytes. The other node also gets the unverified end of a transfer, which it hashes itself.
  if (running) {
    if (request.urgent) running->make_urgent();
    if (!co_await running->await_bytes(max_answer_wait)) {
      reply.wait = true;
      co_return reply;
    }
    if (auto forwarded = co_await running->forward(*request.offset)) {
      reply.size = forwarded->size;
      reply.body = std::move(forwarded->body);
      co_return reply;
    }
    copy = (co_await supplier.open()).value_or(nullptr);  // The transfer may have just ended.
  }
  if (copy) co_return with_copy(std::move(reply), std::move(copy), *request.offset);
  if (!request.report) co_return not_supplied(key);
  co_return reply;
}

void Chains::ask_to_check(const std::shared_ptr<Group>& group, const std::vector<std::string>& nodes) {
  for (const std::string& node : nodes) {
    if (node != origin) spawn(request_check(group, node));
  }
}

// A node that has had a mismatch itself has discarded the bytes that it forwarded.
io::Task<Reply> Chains::check_copy(blob::FetchKey key, Supplier supplier) {
  const bool may_store_soon = is_receiving(key) && mismatches(key).count == 0;
  const auto copy = co_await supplier.open();
  if (copy && checks_.add(key.digest, *copy)) spawn(checks_.work());
  co_return Reply{.wait = may_store_soon && (!copy || (*copy)->is_partial())};
}

Result<Reply> Chains::track(const blob::FetchKey& key, const std::string& from, Report report, const std::string& self,
                            std::optional<Report> own) {
  const io::MonotonicTime now = clock_.monotonic();
  const MutexLock guard(mutex_);
  if (now - swept_at_ >= report_lifetime) {
    swept_at_ = now;
    std::erase_if(lists_, [now](const auto& list) { return !list.second.has_receivers(now); });
    list_removed_.notify();
  }
  if (lists_.size() >= max_tracked_blobs && !lists_.contains(key)) {
    return make_error(ErrorCode::too_many, Subject::blob, "this node tracks too many blobs");
  }
  ReceiverList& list = lists_[key];
  if (own) list.offer(self, *std::move(own), now);
  auto reply = list.answer(from, std::move(report), now);
  // The next pull then reads from the owner at once, instead of being sent to a node that has finished.
  if (!list.has_receivers(now)) {
    lists_.erase(key);
    list_removed_.notify();
  }
  return reply;
}

bool Chains::is_tracking(const blob::FetchKey& key) const {
  const MutexLock guard(mutex_);
  const auto list = lists_.find(key);
  return list != lists_.end() && list->second.has_receivers(clock_.monotonic());
}

io::Task<Result<void>> Chains::await_receivers(blob::FetchKey key, io::Duration limit) {
  if (!is_tracking(key)) co_return {};
  const auto has_ended = [this, &key] {
    mutex_.assume_held();
    return !lists_.contains(key);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await list_removed_.wait(has_ended, limit));
  co_return {};
}

io::Task<Result<void>> Chains::await_receivers(blob::FetchKey key, std::shared_ptr<Group> group, std::uint64_t size,
                                               io::Duration limit) {
  const io::MonotonicTime until = clock_.monotonic() + limit;
  const Request done{.report =
                         Report{.size = size, .received = size, .complete = true, .restarts = mismatches(key).count}};
  std::vector<std::string> trackers = size < min_tracked_size ? std::vector<std::string>() : group->trackers();
  trackers.resize(std::min(trackers.size(), max_tracker_attempts));
  for (const std::string& tracker : trackers) {
    while (true) {
      const auto reply = co_await io::with_deadline(report_timeout, group->call(tracker, done));
      if (!reply && reply.error().code == ErrorCode::cancelled) co_return reply.error();
      if (!reply) break;
      if (!reply->others_receive || clock_.monotonic() >= until) co_return {};
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(report_interval / 4));
    }
  }
  co_return co_await await_receivers(std::move(key), std::max(until - clock_.monotonic(), io::Duration::zero()));
}

std::shared_ptr<DownloadWindow> Chains::new_window(std::uint64_t size) {
  auto place = windows_.reserve(1);
  if (!place) return nullptr;
  // The wait for a first follower is short enough that a lone pull does not notice it.
  constexpr std::uint64_t bytes_per_millisecond_of_wait = 4 * MiB;
  const io::Duration wait = std::chrono::milliseconds(size / bytes_per_millisecond_of_wait);
  return std::make_shared<DownloadWindow>(
      clock_, DownloadWindow::Options{.first_follower_wait = wait, .has_own_client = true, .place = *std::move(place)});
}

std::shared_ptr<Receiver> Chains::find_receiver(const blob::FetchKey& key) const {
  const MutexLock guard(mutex_);
  const auto found = receivers_.find(key);
  return found == receivers_.end() ? nullptr : found->second;
}

bool Chains::add_receiver(const blob::FetchKey& key, std::shared_ptr<Receiver> receiver) {
  const MutexLock guard(mutex_);
  return receivers_.try_emplace(key, std::move(receiver)).second;
}

void Chains::remove_receiver(const blob::FetchKey& key) {
  const MutexLock guard(mutex_);
  receivers_.erase(key);
}

// Tasks may be spawned only on the scope's own thread.
void Chains::spawn(io::Task<void> reports) {
  HANSA_ASSERT(scope_ != nullptr, "run() must be called before the first transfer");
  if (scope_->executor().on_this_thread()) return scope_->spawn("report to a tracker", std::move(reports));
  scope_->executor().post([this, reports = std::move(reports)]() mutable { spawn(std::move(reports)); });
}

Mismatches Chains::mismatches(const blob::FetchKey& key) {
  const auto recent = mismatches_.find(text_of(key));
  return recent && clock_.monotonic() - recent->at < wrong_bytes_memory ? recent->mismatches : Mismatches{};
}

Mismatches Chains::add_mismatch(const blob::FetchKey& key, std::string suspect) {
  Mismatches all{.count = mismatches(key).count + 1, .suspect = std::move(suspect)};
  mismatches_.put(text_of(key), std::make_shared<RecentMismatches>(all, clock_.monotonic()), 1);
  return all;
}

}  // namespace hansa::chain
