// The decisions of the read lease protocol, as pure functions (docs/design/read-leases.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/io/clock.h"
#include "store/meta/store.h"

namespace hansa::read_lease {

using meta::Revision;

// Returns how long other nodes must assume that a lease of length `span` lasts. The margin of 10% covers the difference
// between the rates of two clocks.
io::Duration with_margin(io::Duration span);

// Returns the scope (catalog/change.h) whose answers a write of `key` can change, as a part of `key`. Returns nullopt
// if no answer under a lease depends on the write. For example, the scope of a tag's key is the name of its repository,
// and a watermark has none.
std::optional<std::string_view> scope_of_write(std::string_view key);
// Returns true if any write of `commit` has a scope.
bool has_scoped_write(const meta::Commit& commit);

// What a process knows when it decides about its own registration.
struct RegistrationState {
  enum class Record : std::uint8_t {
    absent,
    active,
    revoked,
    retiring,  // The process has begun to remove it.
  };
  Record record = Record::absent;
  bool wanted = false;       // Enough reads have arrived to be worth a registration.
  bool stopping = false;     // The node is shutting down or draining.
  bool used = false;         // A read has arrived since the last renewal began.
  io::Duration idle{};       // The time since the last read.
  io::Duration remaining{};  // Of the lease. Not positive if there is none.
};
enum class RegistrationStep : std::uint8_t { wait, enroll, renew, retire };
// Returns the next step. A process without a record enrolls if it is `wanted` and not stopping. It retires if its
// record is no longer active, it is stopping, or it has been idle for `idle_limit`. Otherwise it renews a lease that
// was `used` once at most half of `span` remains.
RegistrationStep next_registration_step(const RegistrationState& state, io::Duration span, io::Duration idle_limit);

// Returns how long a process waits before it registers again, after it was revoked `revocations` times in a row.
io::Duration pause_after_revocation(io::Duration span, unsigned revocations);

}  // namespace hansa::read_lease
