// The administrative operations that every server has. See host/api/admin/operation.h.
#pragma once

#include <map>
#include <string>

#include "cluster/status/answers.h"
#include "host/admin/answers.h"
#include "host/admin/requests.h"
#include "host/api/admin/operation.h"
#include "host/api/answers.h"

namespace hansa::operations {

inline constexpr api::Operation<requests::GarbageCollection, api::Stream<answers::CollectionResult, std::string>>
    collect_garbage{{
        .id = "collectGarbage",
        .method = http::Method::post,
        .path = "/v2/_hansa/admin/gc",
        .need = api::Need::full_admin,
        .modes = catalog::modes::all,
        .summary = "Runs retention and garbage collection on this node.",
        .details = "Items are sentences.",
        .example = R"({"dryRun": true})",
    }};

inline constexpr api::Operation<requests::CollectionUndo, api::Stream<answers::CollectionResult, std::string>>
    undo_collection{{
        .id = "undoCollection",
        .method = http::Method::post,
        .path = "/v2/_hansa/admin/gc/undo",
        .need = api::Need::full_admin,
        .modes = catalog::modes::writable,
        .summary = "Restores what garbage collection has removed recently.",
        .details = "Items are sentences.",
        .example = R"({"repository": "app"})",
    }};

inline constexpr api::Operation<requests::Scrub, api::Stream<answers::ScrubResult, void, answers::ScrubProgress>> scrub{
    {
        .id = "scrub",
        .method = http::Method::post,
        .path = "/v2/_hansa/admin/scrub",
        .need = api::Need::full_admin,
        .modes = catalog::modes::all,
        .summary = "Verifies the content of every blob of this node.",
        .example = R"({"bytesPerSecond": 0})",
    }};

inline constexpr api::Operation<requests::MemberToStop, answers::MayStop> may_stop{{
    .id = "mayStop",
    .method = http::Method::post,
    .path = "/v2/_hansa/cluster/may-stop",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Says whether a member can be stopped safely now.",
    .input = api::Input::query,
    .read_only = true,
}};

inline constexpr api::Operation<requests::ClusterOperation, answers::OperationMessage> run_cluster_operation{{
    .id = "runClusterOperation",
    .method = http::Method::post,
    .path = "/v2/_hansa/cluster/{operation}",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Runs the `hansa cluster` command of the same name on this node.",
    .example = R"({"operation": "raise-format"})",
    .input = api::Input::query,
}};

inline constexpr api::Operation<api::Nothing, answers::JoinUrl> create_join_url{{
    .id = "createJoinUrl",
    .method = http::Method::post,
    .path = "/v2/_hansa/local/join-url",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Returns a URL with which a machine can join the cluster for one day.",
    .first_loop = true,
}};

inline constexpr api::Operation<api::Nothing, answers::ReadOnlySwitch> get_read_only{{
    .id = "getReadOnly",
    .path = "/v2/_hansa/admin/read-only",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Whether the registry is read-only.",
}};

inline constexpr api::Operation<requests::ReadOnlyReason, answers::ReadOnlySwitch> start_read_only{{
    .id = "startReadOnly",
    .method = http::Method::put,
    .path = get_read_only.path,
    .need = api::Need::admin,
    .modes = catalog::modes::primary,  // A standby must go on copying, so it could not keep the promise of the switch.
    .summary = "Makes the registry read-only. After the answer, no hosted image changes on any member.",
}};

inline constexpr api::Operation<api::Nothing, answers::ReadOnlySwitch> end_read_only{{
    .id = "endReadOnly",
    .method = http::Method::del,
    .path = get_read_only.path,
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Lets the registry accept changes again.",
}};

inline constexpr api::Operation<api::Nothing, answers::RouteList> list_routes{{
    .id = "listRoutes",
    .path = "/v2/_hansa/admin/routes",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "The routes of this node, with the permission that each needs.",
}};

inline constexpr api::Operation<requests::RecordKey, answers::StoredRecord> show_record{{
    .id = "showRecord",
    .path = "/v2/_hansa/local/record",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "One record of the metadata, as this node's view has it.",
    .example = R"({"key": "format"})",
}};

inline constexpr api::Operation<api::Nothing, std::map<std::string, std::string>> fixed_keys{{
    .id = "fixedKeys",
    .path = "/v2/_hansa/local/fixed-keys",
    .need = api::Need::local,  // The fingerprint of a password would allow guessing it.
    .modes = catalog::modes::all,
    .summary = "The keys of the configuration that change only with a restart.",
    .details = "The answer has a fingerprint of the running value of each key.",
}};

}  // namespace hansa::operations
