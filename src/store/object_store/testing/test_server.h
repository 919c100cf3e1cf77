// Finds the servers that `./dev test` starts for the tests of cloud services.
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

namespace hansa::object_store::testing {

// Returns the URL in an environment variable such as HANSA_TEST_S3. Returns empty text if it is unset, in which case
// the caller skips its test. In CI, that is a failure.
inline std::string test_server(const char* variable) {
  const char* url = std::getenv(variable);
  if (url != nullptr && *url != '\0') return url;
  if (std::getenv("CI") != nullptr) ADD_FAILURE() << variable << " is not set; run the tests with ./dev test";
  return {};
}

}  // namespace hansa::object_store::testing
