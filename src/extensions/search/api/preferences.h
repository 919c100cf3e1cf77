// PUT /v2/_zot/ext/userprefs?action=toggleStar|toggleBookmark&repo=NAME
#pragma once

#include "extensions/accounts/preferences.h"
#include "extensions/search/search.h"
#include "host/api/route.h"

namespace hansa::api::search {

// Sets or removes the caller's mark. A repository that the caller may not read gets the same 404 as a missing one.
io::Task<Result<http::Response>> toggle_mark(Call& call, hansa::search::Search& search,
                                             accounts::Preferences& preferences);

}  // namespace hansa::api::search
