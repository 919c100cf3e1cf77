#include "base/resource_budget.h"

namespace hansa {

ResourceBudget::ResourceBudget(std::string_view what, std::uint64_t limit, PerClientQuota per_client)
    : ResourceBudget(make_error(ErrorCode::too_many, "limit reached: " + std::string(what) + "; try again later"),
                     limit, std::move(per_client)) {}

ResourceBudget::Reservation::~Reservation() {
  if (amount_ == 0) return;
  const MutexLock guard(state_->mutex);
  state_->used -= amount_;
  state_->per_client.release(client_, amount_);
}

Result<void> ResourceBudget::Reservation::grow_to(std::uint64_t amount, std::uint64_t spare) {
  if (amount <= amount_) return {};
  const std::uint64_t more = amount - amount_;
  const MutexLock guard(state_->mutex);
  const std::uint64_t unused = state_->limit - state_->used;
  if (more > unused || spare > unused - more || !state_->per_client.take(client_, more)) return state_->refusal;
  state_->used += more;
  amount_ = amount;
  return {};
}

Result<ResourceBudget::Handle> ResourceBudget::reserve(std::uint64_t amount, std::uint64_t spare, std::string client) {
  auto reservation = std::make_shared<Reservation>(*this, std::move(client));
  HANSA_RETURN_IF_ERROR(reservation->grow_to(amount, spare));
  return Handle(std::move(reservation));
}

std::shared_ptr<std::string> counted_text(ResourceBudget::Handle reservation, std::string text) {
  auto both = std::make_shared<std::pair<ResourceBudget::Handle, std::string>>(std::move(reservation), std::move(text));
  return {both, &both->second};
}

}  // namespace hansa
