#include "base/oci/push_time.h"

#include <algorithm>

#include "base/strings.h"

namespace hansa::oci {

std::string to_string(PushTime time) {
  return std::to_string(time.wall_ms) + (time.is_guessed() ? ";guessed" : time.is_from_guess() ? ";confirmed" : "");
}

std::optional<PushTime> parse_push_time(std::string_view text) {
  const auto wall_ms = strings::parse_number<std::int64_t>(text.substr(0, text.find(';')));
  if (!wall_ms || *wall_ms < 0) return std::nullopt;
  for (const auto basis : {PushTime::Basis::recorded, PushTime::Basis::guessed, PushTime::Basis::confirmed}) {
    if (const PushTime time{*wall_ms, basis}; to_string(time) == text) return time;
  }
  return std::nullopt;
}

PushTime time_on_arrival(PushTime stated, std::int64_t arrival_ms, std::optional<PushTime> stored) {
  if (stored && (stated.is_guessed() || stored->wall_ms > stated.wall_ms)) return stored->as_copy();
  // A build date that is not in the past is wrong, and says nothing about the push.
  if (stated.is_guessed() && stated.wall_ms >= arrival_ms) return {0, stated.basis};
  return {std::min(stated.wall_ms, arrival_ms), stated.basis};
}

}  // namespace hansa::oci
