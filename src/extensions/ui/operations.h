// The operations that only the web UI uses. See host/api/admin/operation.h.
#pragma once

#include "extensions/ui/answers.h"
#include "host/api/admin/operation.h"

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, answers::Caller> describe_caller{{
    .id = "describeCaller",
    .tag = api::Tag::account,
    .path = "/v2/_hansa/me",
    .need = api::Need::identity,
    .modes = catalog::modes::all,
    .summary = "The identity and the privileges of the caller.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<api::Nothing, answers::CollectionStatus> collection_status{{
    .id = "collectionStatus",
    .tag = api::Tag::status,
    .path = "/v2/_hansa/gc",
    .need = api::Need::status,
    .modes = catalog::modes::serving,
    .summary = "The schedule of garbage collection, and what this node has removed and scrubbed since it started.",
    .ignores_unknown = true,
}};

}  // namespace hansa::operations
