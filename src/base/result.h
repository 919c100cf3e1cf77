// Result<T> holds a value or an Error. It is std::expected with [[nodiscard]].
//
// These macros return a failed result's error from the calling function. A coroutine uses HANSA_CO_TRY and
// HANSA_CO_RETURN_IF_ERROR instead.
//
//   HANSA_TRY(auto size, file.size());                 // Assigns the value.
//   HANSA_RETURN_IF_ERROR(disk.sync_directory(path));  // Discards the value, if there is one.
#pragma once

#include <expected>
#include <utility>

#include "base/error.h"

namespace hansa {

template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
  using std::expected<T, Error>::expected;
  Result(Error error) : std::expected<T, Error>(std::unexpect, std::move(error)) {}
};

}  // namespace hansa

#define HANSA_CAT_(a, b) a##b
#define HANSA_CAT(a, b) HANSA_CAT_(a, b)
#define HANSA_TRY_(tmp, ret, lhs, ...)  \
  auto tmp = (__VA_ARGS__);             \
  if (!tmp) ret std::move(tmp).error(); \
  lhs = std::move(*tmp)
#define HANSA_TRY(lhs, ...) HANSA_TRY_(HANSA_CAT(try_, __COUNTER__), return, lhs, __VA_ARGS__)
#define HANSA_CO_TRY(lhs, ...) HANSA_TRY_(HANSA_CAT(try_, __COUNTER__), co_return, lhs, __VA_ARGS__)
#define HANSA_RETURN_IF_ERROR_(tmp, ret, ...) \
  do {                                        \
    auto tmp = (__VA_ARGS__);                 \
    if (!tmp) ret std::move(tmp).error();     \
  } while (false)
#define HANSA_RETURN_IF_ERROR(...) HANSA_RETURN_IF_ERROR_(HANSA_CAT(check_, __COUNTER__), return, __VA_ARGS__)
#define HANSA_CO_RETURN_IF_ERROR(...) HANSA_RETURN_IF_ERROR_(HANSA_CAT(check_, __COUNTER__), co_return, __VA_ARGS__)
