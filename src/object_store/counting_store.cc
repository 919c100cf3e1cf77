#include "object_store/counting_store.h"

namespace hansa::object_store {
namespace {

std::string_view outcome_label(const Error* error) {
  if (error == nullptr) return "ok";
  switch (error->code) {
    case ErrorCode::not_found:
    case ErrorCode::range: return "not_found";
    case ErrorCode::exists: return "exists";
    case ErrorCode::cancelled: return "cancelled";
    default: return "error";
  }
}

}  // namespace

void CountingStore::record(std::string_view operation, const Error* error) {
  const std::string_view outcome = outcome_label(error);
  const MutexLock guard(mutex_);
  ++counts_[{operation, outcome}];
  if (outcome == "error") {
    ++failures_in_a_row_;
    last_error_ = error->message;
    last_failure_ = clock_.monotonic();
  } else if (outcome != "cancelled") {
    failures_in_a_row_ = 0;
  }
}

CountingStore::Counts CountingStore::counts() const {
  const MutexLock guard(mutex_);
  return counts_;
}

std::string CountingStore::outage() const {
  const MutexLock guard(mutex_);
  const bool failing = failures_in_a_row_ >= failures_for_outage && clock_.monotonic() - last_failure_ < outage_memory;
  return failing ? last_error_ : std::string();
}

}  // namespace hansa::object_store
