// Result<T> holds a value or an Error. Its members behave like those of std::expected<T, Error>, and value() throws
// if there is an error. std::expected itself is not used, because instantiating it for about 800 types took a
// large part of the build time (ADR 68).
//
// These macros return a failed result's error from the calling function. A coroutine uses HANSA_CO_TRY and
// HANSA_CO_RETURN_IF_ERROR instead.
//
//   HANSA_TRY(auto size, file.size());                 // Assigns the value.
//   HANSA_RETURN_IF_ERROR(disk.sync_directory(path));  // Discards the value, if there is one.
#pragma once

#include <new>
#include <type_traits>
#include <utility>

#include "base/error.h"

namespace hansa {

// The part of a Result that does not depend on the type of its value. The error is on the heap, so that a success costs
// only one pointer. A failed result stays failed after it has been moved from.
class ResultBase {
 public:
  bool has_value() const { return error_ == nullptr; }
  explicit operator bool() const { return error_ == nullptr; }
  // REQUIRES: !has_value().
  Error& error() & { return *error_; }
  const Error& error() const& { return *error_; }
  Error&& error() && { return std::move(*error_); }

 protected:
  ResultBase() = default;
  explicit ResultBase(const Error& error) : error_(allocate(error)) {}
  explicit ResultBase(Error&& error) noexcept : error_(allocate(std::move(error))) {}
  ResultBase(const ResultBase& other) : error_(other ? nullptr : allocate(*other.error_)) {}
  ResultBase(ResultBase&& other) noexcept : error_(other ? nullptr : allocate(std::move(*other.error_))) {}
  ~ResultBase() {
    if (error_ != nullptr) release(error_);
  }
  void swap_errors(ResultBase& other) noexcept { std::swap(error_, other.error_); }
  void require_value() const;

 private:
  [[gnu::returns_nonnull]] static Error* allocate(const Error& error) noexcept;
  [[gnu::returns_nonnull]] static Error* allocate(Error&& error) noexcept;
  static void release(Error* error) noexcept;

  Error* error_ = nullptr;
};

// The constraints use the compiler's built-in traits, which instantiate no templates.
template <class U>
concept NeitherResultNorError = !__is_base_of(ResultBase, __remove_cvref(U)) && !__is_same(__remove_cvref(U), Error);

template <class T>
class [[nodiscard]] Result : public ResultBase {
 public:
  using value_type = T;

  Result() : value_() {}
  template <class U = T>
    requires(__is_same(__remove_cvref(U), T) || (NeitherResultNorError<U> && __is_convertible(U &&, T)))
  Result(U&& value) : value_(static_cast<T>(std::forward<U>(value))) {}
  Result(const Error& error) : ResultBase(error) {}
  Result(Error&& error) noexcept : ResultBase(std::move(error)) {}

  Result(const Result& other) : ResultBase(other) {
    if (has_value()) ::new (static_cast<void*>(&value_)) T(other.value_);
  }
  Result(Result&& other) noexcept : ResultBase(static_cast<ResultBase&&>(other)) {
    if (has_value()) ::new (static_cast<void*>(&value_)) T(std::move(other.value_));
  }
  template <class U>
    requires(!__is_same(U, T) && NeitherResultNorError<T> && __is_convertible(U, T))
  Result(Result<U> other) : ResultBase(static_cast<ResultBase&&>(other)) {
    if (has_value()) ::new (static_cast<void*>(&value_)) T(std::move(*other));
  }
  Result& operator=(Result other) noexcept {
    this->~Result();
    return *::new (static_cast<void*>(this)) Result(std::move(other));
  }
  ~Result() {
    if (has_value()) value_.~T();
  }

  // REQUIRES: has_value().
  T& operator*() & { return value_; }
  const T& operator*() const& { return value_; }
  T&& operator*() && { return std::move(value_); }
  T* operator->() { return &value_; }
  const T* operator->() const { return &value_; }

  template <class Self>
  auto&& value(this Self&& self) {
    self.require_value();
    return std::forward<Self>(self).value_;
  }
  template <class Self, class U = T>
  T value_or(this Self&& self, U&& fallback) {
    if (self.has_value()) return std::forward<Self>(self).value_;
    return static_cast<T>(std::forward<U>(fallback));
  }

 private:
  union {
    T value_;  // Exists exactly if there is no error.
  };
};

template <>
class [[nodiscard]] Result<void> : public ResultBase {
 public:
  using value_type = void;

  Result() = default;
  Result(const Error& error) : ResultBase(error) {}
  Result(Error&& error) noexcept : ResultBase(std::move(error)) {}
  Result(const Result&) = default;
  Result(Result&&) noexcept = default;
  Result& operator=(Result other) noexcept {
    swap_errors(other);
    return *this;
  }
  void value() const { require_value(); }
};

// Returns true if `result` has a value that equals `value`.
template <class T, NeitherResultNorError U>
bool operator==(const Result<T>& result, const U& value) {
  return result && *result == value;
}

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
