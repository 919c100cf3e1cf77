#include "base/result.h"

#include <stdexcept>

namespace hansa {

Error* ResultBase::allocate(const Error& error) noexcept {
  return new Error(error);
}
Error* ResultBase::allocate(Error&& error) noexcept {
  return new Error(std::move(error));
}
void ResultBase::release(Error* error) noexcept {
  delete error;
}

void ResultBase::require_value() const {
  if (error_ != nullptr) throw std::logic_error("value() of a failed result: " + describe(*error_));
}

}  // namespace hansa
