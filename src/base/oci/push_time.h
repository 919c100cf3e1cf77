// The time of a push, which stays with a tag or a manifest when it moves to another registry (ADR 117). A push mirror
// and an import state it in a header, and an export states it in an annotation.
//
// Thread safety: the functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace hansa::oci {

inline constexpr std::string_view push_time_header = "Hansa-Pushed";
inline constexpr const char* push_time_annotation = "dev.hansa.pushed";  // Of an entry of index.json.

struct PushTime {
  // How the time is known. The numbers are stored.
  enum class Basis : std::uint8_t {
    local,      // This registry received the push.
    recorded,   // Another registry has recorded the time.
    guessed,    // The source has no record. The push happened between `wall_ms` and the arrival.
    confirmed,  // A guess that an owner has accepted.
  };
  std::int64_t wall_ms = 0;  // Since the Unix epoch. It is 0 for a guess about content without a date.
  Basis basis = Basis::local;

  bool is_local() const { return basis == Basis::local; }
  bool is_guessed() const { return basis == Basis::guessed; }
  bool is_from_guess() const { return is_guessed() || basis == Basis::confirmed; }
  // Returns the time as another registry stores it.
  PushTime as_copy() const { return {wall_ms, is_local() ? Basis::recorded : basis}; }
  bool operator==(const PushTime&) const = default;
};

// Returns the milliseconds, followed by ";guessed" or ";confirmed" if that is the basis.
std::string to_string(PushTime time);
// Returns nullopt for any other text. The result is never local.
std::optional<PushTime> parse_push_time(std::string_view text);

// Returns the time to store for content that arrives with the time `stated`. It is never after the arrival, or it would
// outrank the pushes that are still to come. `stored` is the time of the same content if the registry has it already.
// Only a later recorded push replaces that, so a repeated import changes no time.
PushTime time_on_arrival(PushTime stated, std::int64_t arrival_ms, std::optional<PushTime> stored = std::nullopt);

}  // namespace hansa::oci
