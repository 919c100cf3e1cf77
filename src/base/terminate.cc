#include <cxxabi.h>

#include <exception>

// GCC calls this when an exception leaves a noexcept function. The libstdc++ of Debian 12 does not have it.
extern "C" [[noreturn, gnu::weak]] void __cxa_call_terminate(void* exception) noexcept {  // NOLINT(*-reserved-*)
  if (exception != nullptr) abi::__cxa_begin_catch(exception);  // The handler can then print the exception.
  std::terminate();
}
