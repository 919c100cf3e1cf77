// Tickets authorise redirected blob downloads. Clients drop their credentials when they follow a redirect to another
// host, so the redirect carries a ticket that grants read access to one digest in one repository for a short time:
//
//   <expiry in seconds since 1970>-<start of the pull in milliseconds since 1970, or 0>.<MAC>     (all hexadecimal)
//
// The start gives the client the same place in the queue of every paced member.
//
// A ticket replaces only the credentials. The node that receives it still passes a barrier and checks that the
// repository contains the blob. The nodes' wall clocks affect only that place and how long a ticket is valid.
//
// Thread safety: the functions are pure.
#pragma once

#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/result.h"

namespace hansa::registry {

inline constexpr io::Duration ticket_lifetime = std::chrono::minutes(2);
// The longest remaining lifetime that is accepted. The margin allows for clock skew between nodes.
inline constexpr io::Duration max_ticket_lifetime = std::chrono::minutes(5);

// Returns a ticket that expires at `now` + ticket_lifetime.
std::string make_ticket(std::string_view secret, const oci::RepositoryName& repository, const oci::Digest& digest,
                        io::WallTime now, io::WallTime pull_began = {});
// Fails with ErrorCode::denied if the ticket is malformed, has expired, or was issued for another repository, digest or
// cluster. `skew` is io::Clock::max_skew().
Result<void> check_ticket(std::string_view secret, std::string_view ticket, const oci::RepositoryName& repository,
                          const oci::Digest& digest, io::WallTime now, io::Duration skew = {});
// Returns how long before `now` the pull of a ticket began, or zero if that is unknown. The ticket must be empty or
// have passed check_ticket().
io::Duration pull_age_in(std::string_view ticket, io::WallTime now);

}  // namespace hansa::registry
