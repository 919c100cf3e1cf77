// Answer is the outcome of a request to a cluster member: a result, an error, or nullopt if there was no response.
// Without a response, the request may or may not have taken effect.
#pragma once

#include <optional>

#include "base/error.h"
#include "base/result.h"

namespace hansa::sim {

template <class T>
using Answer = std::optional<Result<T>>;

// Returns true if the error guarantees that the request had no effect.
inline bool is_refusal(const Error& error) {
  switch (error.code) {
    case ErrorCode::invalid:
    case ErrorCode::not_found:
    case ErrorCode::missing_reference:
    case ErrorCode::precondition:
    case ErrorCode::denied:
    case ErrorCode::unauthenticated:
    case ErrorCode::too_large:
    case ErrorCode::referenced: return true;
    default: return false;
  }
}

template <class T>
bool succeeded(const Answer<T>& answer) {
  return answer && answer->has_value();
}
template <class T>
bool refused(const Answer<T>& answer) {
  return answer && !answer->has_value() && is_refusal(answer->error());
}
template <class T>
bool failed_with(const Answer<T>& answer, ErrorCode code) {
  return answer && !answer->has_value() && answer->error().code == code;
}

}  // namespace hansa::sim
