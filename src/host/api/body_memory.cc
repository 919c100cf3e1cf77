#include "host/api/body_memory.h"

namespace hansa::api {

BodyMemory::Reservation::~Reservation() {
  if (bytes_ == 0) return;
  const MutexLock guard(memory_.mutex_);
  memory_.used_ -= bytes_;
  memory_.per_client_.release(client_, bytes_);
}

Result<void> BodyMemory::Reservation::grow_to(std::size_t bytes) {
  if (bytes <= bytes_) return {};
  const std::size_t more = bytes - bytes_;
  const MutexLock guard(memory_.mutex_);
  if (memory_.used_ + more > memory_.limit_ || !memory_.per_client_.take(client_, more)) {
    return make_error(ErrorCode::too_many, Subject::request,
                      "the memory limit for concurrent requests is reached; try again shortly");
  }
  memory_.used_ += more;
  bytes_ = bytes;
  return {};
}

std::shared_ptr<const std::string> counted_text(std::unique_ptr<BodyMemory::Reservation> reservation,
                                                std::string text) {
  struct Counted {
    std::unique_ptr<BodyMemory::Reservation> reservation;
    std::string text;
  };
  auto both = std::make_shared<Counted>(std::move(reservation), std::move(text));
  return {both, &both->text};
}

}  // namespace hansa::api
