// The operations on paired sites. See host/api/admin/operation.h.
#pragma once

#include "extensions/sites/answers.h"
#include "extensions/sites/api/requests.h"
#include "extensions/sites/links.h"
#include "host/api/admin/operation.h"

namespace hansa::operations {

using SiteStatusStream = api::Stream<answers::SiteStatus, void, answers::SiteProgress>;
using SiteComparisonStream = api::Stream<answers::SiteComparison, answers::SiteDifference, answers::SiteProgress>;

inline constexpr api::Operation<api::Nothing, answers::SiteStatus> site_status{{
    .id = "siteStatus",
    .path = "/v2/_hansa/sites",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "The role of this site, and the states of the paired ones, which it asks now.",
    .first_loop = true,
}};

inline constexpr api::Operation<api::Nothing, SiteComparisonStream> compare_sites{{
    .id = "compareSites",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/compare",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Compares this site with its primary, or a primary with all others. It changes nothing.",
    .read_only = true,
    .first_loop = true,
}};

inline constexpr api::Operation<requests::SiteWait, SiteStatusStream> wait_for_sites{{
    .id = "waitForSites",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/wait",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Waits until this standby, or every standby of this primary, has all earlier changes.",
    .read_only = true,
    .first_loop = true,
}};

inline constexpr api::Operation<requests::SiteInvitation, answers::SiteInvitation> invite_site{{
    .id = "inviteSite",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/invite",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Returns the secret with which a site can join once within an hour.",
    .first_loop = true,
}};

inline constexpr api::Operation<requests::SiteJoin, answers::SiteStatus> join_sites{{
    .id = "joinSites",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/join",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Makes this site a standby.",
    .first_loop = true,
}};

inline constexpr api::Operation<api::Nothing, answers::SiteStatus> allow_caches_at_sites{{
    .id = "allowCachesAtSites",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/allow-caches",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "Lets on-demand rules without a destination create caches again after a forced promotion.",
    .first_loop = true,
}};

inline constexpr api::Operation<requests::SiteUnpairing, answers::SiteStatus> unpair_site{{
    .id = "unpairSite",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/unpair",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Removes and fences another site, or makes this one leave.",
    .first_loop = true,
}};

inline constexpr api::Operation<requests::SitePromotion, SiteStatusStream> promote_site{{
    .id = "promoteSite",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/promote",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "Makes this site the primary. At the primary, it cancels an interrupted switch.",
    .first_loop = true,
}};

inline constexpr api::Operation<requests::SiteRejoin, SiteStatusStream> rejoin_sites{{
    .id = "rejoinSites",
    .method = http::Method::post,
    .path = "/v2/_hansa/sites/rejoin",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Makes a fenced site a standby, after the command has exported what the site never sent.",
    .first_loop = true,
}};

// Only other sites call the rest (links.h). They bypass the admin API's queue, so that it cannot delay a revocation.

// Each verb has its own request and answer, so the handler reads AdminCall::fields.
inline constexpr api::Operation<api::Nothing, Json> exchange_with_site{{
    .id = "exchangeWithSite",
    .method = http::Method::post,
    .path = sites::exchange_path,
    .need = api::Need::nothing,
    .modes = catalog::modes::all,
    .summary = "Answers the question of a paired site.",
    .body_limit = sites::max_request_bytes,
    .ignores_unknown = true,
    .read_only = true,
    .first_loop = true,
    .takes_turn = false,
}};

inline constexpr api::Operation<requests::SiteBlob, api::BinaryAnswer> send_blob_to_site{{
    .id = "sendBlobToSite",
    .path = sites::blob_path,
    .need = api::Need::nothing,
    .modes = catalog::modes::all,
    .summary = "A blob or the body of a manifest, from an offset on.",
    .takes_turn = false,
}};

}  // namespace hansa::operations
