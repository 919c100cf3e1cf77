#include "catalog/write_queue.h"

#include <utility>

namespace hansa::catalog {

struct WriteQueue::Writer {
  enum class State : std::uint8_t { waiting, borrowed, sent, served, leading };
  const Change* change = nullptr;
  State state = State::waiting;
  bool is_cancelled = false;
  std::optional<CommitShare> share;
  io::Wakeup wakeup;
};

struct WriteQueue::Line {
  std::vector<std::string> claimed;
  std::list<std::shared_ptr<Writer>> followers;
};

void WriteQueue::set_keys(const std::shared_ptr<Line>& line, const std::vector<std::string>& contested) {
  for (const std::string& key : std::exchange(line->claimed, {})) lines_.erase(key);
  for (const std::string& key : contested) {
    if (lines_.try_emplace(key, line).second) line->claimed.push_back(key);
  }
}

void WriteQueue::Place::enter(const std::vector<std::string>& contested) {
  const MutexLock guard(queue_.mutex_);
  for (const std::string& key : contested) {
    const auto found = queue_.lines_.find(key);
    if (found == queue_.lines_.end()) continue;
    line_ = found->second;
    writer_ = line_->followers.emplace_back(std::make_shared<Writer>());
    writer_->change = &change_;
    return;
  }
  line_ = std::make_shared<Line>();
  leads_ = true;
  queue_.set_keys(line_, contested);
}

WriteQueue::Place::Step WriteQueue::Place::next_step(bool is_cancelled) {
  const MutexLock guard(queue_.mutex_);
  writer_->is_cancelled = is_cancelled;
  leads_ = writer_->state == Writer::State::leading;
  if (leads_) return is_cancelled ? Step::withdrawn : Step::leads;
  if (writer_->state == Writer::State::served) return Step::served;
  if (!is_cancelled) return Step::waits;
  if (writer_->state == Writer::State::borrowed) return Step::must_stay;
  line_->followers.remove(writer_);
  return writer_->state == Writer::State::sent ? Step::abandoned : Step::withdrawn;
}

io::Task<Result<std::optional<CommitShare>>> WriteQueue::Place::wait() {
  const io::TaskContext& context = co_await io::current_context();
  while (true) {
    switch (next_step(context.cancelled())) {
      case Step::waits: co_await writer_->wakeup.wait(); break;
      case Step::must_stay: co_await io::uncancelled(writer_->wakeup.wait()); break;  // The planning ends soon.
      case Step::leads: co_return std::optional<CommitShare>();
      case Step::served: co_return std::move(writer_->share);
      case Step::abandoned: co_return std::optional(CommitShare());
      case Step::withdrawn: co_return make_error(ErrorCode::cancelled, "cancelled while waiting for other changes");
    }
  }
}

void WriteQueue::Place::leave() {
  if (!std::exchange(leads_, false)) return;  // A follower has left its line when wait() returns.
  const MutexLock guard(queue_.mutex_);
  if (line_->followers.empty()) {
    queue_.set_keys(line_, {});
    return;
  }
  line_->followers.front()->state = Writer::State::leading;
  line_->followers.front()->wakeup.notify();
  line_->followers.pop_front();
}

std::vector<const Change*> WriteQueue::Place::borrow() {
  borrowed_.clear();
  std::vector<const Change*> changes;
  if (!leads_) return changes;
  const MutexLock guard(queue_.mutex_);
  for (const auto& writer : line_->followers) {
    if (changes.size() + 1 == max_shared_operations) break;
    if (writer->is_cancelled) continue;
    writer->state = Writer::State::borrowed;
    borrowed_.push_back(writer);
    changes.push_back(writer->change);
  }
  return changes;
}

void WriteQueue::Place::give_back(const CommitShares& shares) {
  for (std::size_t i = 0; i < borrowed_.size(); ++i) {
    const MutexLock guard(queue_.mutex_);
    borrowed_[i]->state = i < shares.size() && shares[i] ? Writer::State::sent : Writer::State::waiting;
    if (borrowed_[i]->is_cancelled) borrowed_[i]->wakeup.notify();
  }
}

void WriteQueue::Place::claim(const std::vector<std::string>& contested) {
  const MutexLock guard(queue_.mutex_);
  queue_.set_keys(line_, contested);
}

void WriteQueue::Place::hand_out(CommitShares shares) {
  for (std::size_t i = 0; i < borrowed_.size(); ++i) {
    const MutexLock guard(queue_.mutex_);
    Writer& writer = *borrowed_[i];
    writer.state = Writer::State::waiting;
    if (i >= shares.size() || !shares[i]) continue;
    writer.state = Writer::State::served;
    writer.share = std::move(shares[i]);
    line_->followers.remove(borrowed_[i]);
    writer.wakeup.notify();
  }
}

void WriteQueue::Place::fail_followers(const Error& error) {
  const MutexLock guard(queue_.mutex_);
  for (const auto& writer : line_->followers) {
    writer->state = Writer::State::served;
    writer->share.emplace().outcome = error;
    writer->wakeup.notify();
  }
  line_->followers.clear();
}

bool WriteQueue::Place::has_followers() const {
  const MutexLock guard(queue_.mutex_);
  return !line_->followers.empty();
}

}  // namespace hansa::catalog
