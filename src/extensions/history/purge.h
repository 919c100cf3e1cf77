// A purge ends the holds on content, as after a secret has leaked, and says where the content may still be.
//
// Thread safety: purge() may be called concurrently. Its arguments must outlive the task.
#pragma once

#include <cstddef>

#include "extensions/history/answers.h"
#include "extensions/history/caller.h"
#include "extensions/history/requests.h"

namespace hansa::history {

inline constexpr std::size_t max_named_images = 100;

// Ends the holds, and returns the answer without the cache sites. It deletes nothing that a client can pull. Only an
// administrator can end holds within the minimum time, so that an owner's stolen key cannot destroy content. Fails with
// ErrorCode::denied unless the caller manages the repository, or if the minimum time protects all that was named. Fails
// with ErrorCode::not_found if no manifest or tombstone there has the digest, and like catalog::purge_set(). After an
// error, a repetition ends the remaining holds.
//
// An administrator may also purge an unknown digest if this site is paired, or if a push mirror sends the repository's
// purges. A lost primary may have sent that image to a target, or may bring it along in a fail-back.
io::Task<Result<answers::Purge>> purge(const Manager& manager, const Caller& caller, const PurgeRequest& request);

}  // namespace hansa::history
