// The operations on push mirrors. See host/api/admin/operation.h.
#pragma once

#include "extensions/push_mirror/api/answers.h"
#include "extensions/push_mirror/api/requests.h"
#include "host/api/admin/operation.h"

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, answers::PushMirrorList> push_mirror_status{{
    .id = "pushMirrorStatus",
    .path = "/v2/_hansa/admin/push-mirrors",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "The status of the replication to other registries. It includes every acknowledged push.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::PushMirrorNamespace, answers::PushMirrorList> namespace_push_mirror_status{{
    .id = "namespacePushMirrorStatus",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/namespaces/{namespace}/push-mirrors",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary = "The status of the replication of this namespace. For owners.",
    .details = "`url` and `node` are empty.",
    .example = R"({"namespace": "team"})",
}};

inline constexpr api::Operation<requests::PushMirrorComparison, answers::PushMirrorComparison> compare_push_mirror{{
    .id = "comparePushMirror",
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/push-mirrors/compare",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Lists what differs between the two sites. It changes nothing.",
    .example = R"({"mirror": "west"})",
    .read_only = true,
}};

inline constexpr api::Operation<requests::OnePushMirror, api::Nothing> check_push_mirror{{
    .id = "checkPushMirror",
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/push-mirrors/check",
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Retries what has failed, and repairs what the target has lost.",
    .details = "It only requests the check. The status has `checking` until the check ends.",
    .example = R"({"mirror": "west"})",
}};

inline constexpr api::Operation<requests::PushMirrorResolution, answers::ResolvedConflicts>
    resolve_push_mirror_conflicts{{
        .id = "resolvePushMirrorConflicts",
        .method = http::Method::post,
        .path = "/v2/_hansa/admin/push-mirrors/resolve",
        .need = api::Need::admin,
        .modes = catalog::modes::primary,
        .summary = "Decides conflicts. An image without one gets 409, and so does a value that the target refuses.",
        .example = R"({"mirror": "west", "keep": "source", "all": true})",
    }};

inline constexpr api::Operation<requests::PushMirrorDeletes, answers::DecidedDeletes> confirm_push_mirror_deletes{{
    .id = "confirmPushMirrorDeletes",
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/push-mirrors/confirm-deletes",
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Carries out or drops the deletes that were held back.",
    .example = R"({"mirror": "west", "count": 0})",
}};

inline constexpr api::Operation<requests::PushMirrorReset, api::Nothing> reset_push_mirror{{
    .id = "resetPushMirror",
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/push-mirrors/reset",
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Forgets what was replicated, also for a rule that was removed.",
    .details = "A configured rule begins again.",
    .example = R"({"mirror": "west"})",
}};

// It is limited by PushMirror::confirmations and takes no turn of the admin API. It waits for the target, so the
// pipelines that poll during a target's outage would otherwise use up the turns of all users.
inline constexpr api::Operation<requests::PushMirrorArrival, answers::ArrivalList> push_mirror_arrival{{
    .id = "pushMirrorArrival",
    .tag = api::Tag::content,
    .path = "/v2/{name}/_hansa/push-mirrors/{reference}",
    .need = api::Need::read,
    .modes = catalog::modes::serving,
    .summary = "Whether an image has reached the push mirrors, with all its attachments.",
    .example = R"({"name": "app", "reference": "v1"})",
    .takes_turn = false,
}};

}  // namespace hansa::operations
