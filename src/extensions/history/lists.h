// Lists the activity log and the untagged images. A page may be short or empty although it has a `next`. The functions
// fail like catalog::Catalog, and as require_history() does if the query names a repository.
//
// Thread safety: they may be called concurrently. The arguments must outlive the tasks.
#pragma once

#include "extensions/history/answers.h"
#include "extensions/history/caller.h"
#include "extensions/history/requests.h"

namespace hansa::history {

// Changes of tags are shown to those who see the repository's history, and administrative entries to those who manage
// their scope. Only the latter, and the user who made a change, see the credential.
io::Task<Result<answers::ActivityPage>> list_activity(const Manager& manager, const Caller& caller,
                                                      ActivityQuery query);
io::Task<Result<answers::UntaggedPage>> list_untagged(const Manager& manager, const Caller& caller,
                                                      UntaggedQuery query);

}  // namespace hansa::history
