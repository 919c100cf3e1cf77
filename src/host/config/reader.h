// Reader gives typed access to a validated tree by key table path. An absent key yields the table's default.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/io/time.h"
#include "host/config/check.h"
#include "host/config/value.h"
#include "registry/auth/policy.h"

namespace hansa::config {

class Reader {
 public:
  // `tree` must come from check() and outlive the reader.
  explicit Reader(const Value& tree);

  const Value* find(std::string_view path) const;  // Returns null if the key is absent.
  bool has(std::string_view path) const { return find(path) != nullptr; }
  std::string text(std::string_view path) const;
  std::vector<std::string> texts(std::string_view path) const;
  bool flag(std::string_view path) const;
  std::int64_t integer(std::string_view path) const;
  io::Duration duration(std::string_view path) const;

 private:
  const Value& tree_;
  std::map<std::string, std::string, std::less<>> defaults_;  // Default values as text, by path.
};

// Reads http.accessControl. Returns null if it is absent or invalid.
std::shared_ptr<const auth::ConfiguredPolicy> read_policy(const Reader& in, Problems& problems);

}  // namespace hansa::config
