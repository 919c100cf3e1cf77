#include "catalog/records/pull_records.h"

#include <algorithm>

#include "catalog/records/key_names.h"

namespace hansa::catalog {

std::string pull_pages_of(const oci::RepositoryName& name) {
  return key_name::pull_page + name.text() + "@";
}

std::string pull_id(std::string_view reference) {
  constexpr std::size_t hex_digits = 16;
  const std::size_t colon = reference.find(':');
  const bool is_digest = colon != 0 && colon != std::string_view::npos;
  return std::string(is_digest ? reference.substr(0, colon + 1 + hex_digits) : reference);
}

void merge_pulls(PullCount& to, const PullCount& from) {
  to.pulls += from.pulls;
  to.last_ms = std::max(to.last_ms, from.last_ms);
  to.measured_ms = std::max(to.measured_ms, from.measured_ms);
}

void merge_pulls(PullCounts& to, const PullCounts& from) {
  for (const auto& [reference, count] : from) merge_pulls(to[pull_id(reference)], count);
}

}  // namespace hansa::catalog
