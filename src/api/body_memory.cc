#include "api/body_memory.h"

namespace hansa::api {

BodyMemory::Part::~Part() {
  if (bytes_ == 0) return;
  const MutexLock guard(memory_.mutex_);
  memory_.taken_ -= bytes_;
  memory_.of_one_.give_back(client_, bytes_);
}

Result<void> BodyMemory::Part::grow_to(std::size_t bytes) {
  if (bytes <= bytes_) return {};
  const std::size_t more = bytes - bytes_;
  const MutexLock guard(memory_.mutex_);
  if (memory_.taken_ + more > memory_.most_ || !memory_.of_one_.take(client_, more)) {
    return make_error(ErrorCode::too_many, Subject::request,
                      "the requests under way hold as much in memory as they may; try again in a moment");
  }
  memory_.taken_ += more;
  bytes_ = bytes;
  return {};
}

std::shared_ptr<const std::string> counted_text(std::unique_ptr<BodyMemory::Part> part, std::string text) {
  struct Counted {
    std::unique_ptr<BodyMemory::Part> part;
    std::string text;
  };
  auto both = std::make_shared<Counted>(std::move(part), std::move(text));
  return {both, &both->text};
}

}  // namespace hansa::api
