// EventFilter selects the events that one sink receives. Pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/glob.h"

namespace hansa::events {

inline constexpr std::size_t max_sink_patterns = 100;  // The leader matches each of them against every record.

// The CloudEvents types without their prefix. The first four are in the order of Kind.
inline constexpr std::array<std::string_view, 5> event_types = {"image.updated", "image.deleted", "image.lint_failed",
                                                                "image.scanned", "repository.created"};

// An empty list selects everything.
struct EventFilter {
  std::vector<oci::Glob> repositories = {};
  std::vector<std::string> types = {};  // Elements of event_types.

  bool selects_repository(std::string_view repository) const;
  bool selects_type(std::string_view type) const;
  // Returns a text that is equal for filters with the same entries in any order. It is empty if there are none.
  std::string text() const;
  bool operator==(const EventFilter& other) const { return text() == other.text(); }
};

}  // namespace hansa::events
