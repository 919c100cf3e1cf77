// The operations on namespaces, robots and space. See host/api/admin/operation.h.
//
// An operation that anonymous callers can reach takes only a small body.
#pragma once

#include "extensions/namespaces/answers.h"
#include "extensions/namespaces/requests.h"
#include "extensions/namespaces/space/answers.h"
#include "host/api/admin/operation.h"

namespace hansa::operations {

inline constexpr api::Operation<requests::NamespacePage, answers::NamespacePage> list_namespaces{{
    .id = "listNamespaces",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/namespaces",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary = "The namespaces whose visibility includes the caller or in which it has a role, by name.",
}};

inline constexpr api::Operation<requests::NewNamespace, answers::Namespace> create_namespace{{
    .id = "createNamespace",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = list_namespaces.path,
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "Creates a namespace. For administrators. A name that is taken gets 409 with the field `name`.",
    .example = R"({"name": "team", "description": "The web team", "confirm": true})",
    .status = 201,
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::NamespaceInPath, answers::Namespace> get_namespace{{
    .id = "getNamespace",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/namespaces/{namespace}",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary = "One namespace, with what the caller may do in it.",
    .example = R"({"namespace": "team"})",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::NamespaceChange, answers::Namespace> change_namespace{{
    .id = "changeNamespace",
    .tag = api::Tag::namespaces,
    .method = http::Method::patch,
    .path = get_namespace.path,
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Sets the given fields, and removes those that are null. For owners.",
    .example = R"({"namespace": "team", "description": "The team of the web shop"})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::NamespaceDeletion, answers::Namespace> delete_namespace{{
    .id = "deleteNamespace",
    .tag = api::Tag::namespaces,
    .method = http::Method::del,
    .path = get_namespace.path,
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "Closes a namespace, and removes it after the minimum time of the history. For administrators. It gets "
               "409 while it has a manifest.",
    .example = R"({"namespace": "team"})",
}};

inline constexpr api::Operation<requests::NamespaceMemberChange, answers::Namespace> set_namespace_member{{
    .id = "setMember",
    .tag = api::Tag::namespaces,
    .method = http::Method::put,
    .path = "/v2/_hansa/namespaces/{namespace}/members",
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Adds one member or changes its role. For owners.",
    .example = R"({"namespace": "team", "user": "alice", "role": "writer"})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::NamespaceMemberRemoval, answers::Namespace> remove_namespace_member{{
    .id = "removeMember",
    .tag = api::Tag::namespaces,
    .method = http::Method::del,
    .path = set_namespace_member.path,
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Removes one user or group. For owners.",
    .example = R"({"namespace": "team", "user": "alice"})",
}};

inline constexpr api::Operation<requests::NamespaceRepositoryPage, answers::RepositoryPage> list_namespace_repositories{
    {
        .id = "listNamespaceRepositories",
        .tag = api::Tag::namespaces,
        .path = "/v2/_hansa/namespaces/{namespace}/repositories",
        .need = api::Need::identity,
        .modes = catalog::modes::serving,
        .summary = "The repositories that have content or a description and that the caller may read, by name.",
        .example = R"({"namespace": "team"})",
    }};

inline constexpr api::Operation<requests::RepositoryDescription, answers::DescribedRepository> describe_repository{{
    .id = "describeRepository",
    .tag = api::Tag::namespaces,
    .method = http::Method::put,
    .path = list_namespace_repositories.path,
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary = "Sets the description of a repository that has content. An empty one removes it. For maintainers.",
    .example = R"({"namespace": "team", "repository": "team/app", "description": ""})",
}};

inline constexpr api::Operation<requests::NamespaceInPath, answers::RobotList> list_robots{{
    .id = "listRobots",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/namespaces/{namespace}/robots",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary = "The robots, by name. Like all routes of robots, it is for owners.",
    .example = R"({"namespace": "team"})",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::NewRobot, answers::Robot> create_robot{{
    .id = "createRobot",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = list_robots.path,
    .need = api::Need::user,
    .modes = catalog::modes::writable,
    .summary = "Creates a robot, and returns it with its secret.",
    .example = R"({"namespace": "team", "name": "ci", "role": "writer"})",
    .status = 201,
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::RobotChange, answers::Robot> change_robot{{
    .id = "changeRobot",
    .tag = api::Tag::namespaces,
    .method = http::Method::patch,
    .path = "/v2/_hansa/namespaces/{namespace}/robots/{robot}",
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Sets the given fields.",
    .example = R"({"namespace": "team", "robot": "ci", "disabled": true})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::OneRobot, answers::Robot> delete_robot{{
    .id = "deleteRobot",
    .tag = api::Tag::namespaces,
    .method = http::Method::del,
    .path = change_robot.path,
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Deletes a robot, and returns it.",
    .example = R"({"namespace": "team", "robot": "ci"})",
}};

inline constexpr api::Operation<requests::RobotRotation, answers::Robot> rotate_robot{{
    .id = "rotateRobot",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = "/v2/_hansa/namespaces/{namespace}/robots/{robot}/secret",
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Returns the robot with a new secret. That ends a suspension.",
    .example = R"({"namespace": "team", "robot": "ci", "keepOldFor": "7d"})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::OneRobot, answers::Robot> revoke_old_robot_secret{{
    .id = "revokeOldRobotSecret",
    .tag = api::Tag::namespaces,
    .method = http::Method::del,
    .path = "/v2/_hansa/namespaces/{namespace}/robots/{robot}/old-secret",
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Ends all secrets but the newest, and their tokens. It also succeeds if there are none.",
    .example = R"({"namespace": "team", "robot": "ci"})",
}};

inline constexpr api::Operation<requests::RobotResumption, answers::ResumedRobots> resume_robots{{
    .id = "resumeRobots",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = "/v2/_hansa/local/resume-robots",
    .need = api::Need::local,
    .modes = catalog::modes::primary,
    .summary = "Ends the suspension of robots after a restore. Only on the admin socket.",
    .example = R"({"namespace": "team"})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::RetentionProposal, answers::RetentionPreview> preview_retention{{
    .id = "previewRetention",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = "/v2/_hansa/namespaces/{namespace}/retention-preview",
    .need = api::Need::user,
    .modes = catalog::modes::serving,
    .summary = "Lists the tags that the given policies, or else the stored ones, would remove now. For owners.",
    .example = R"({"namespace": "team", "retention": [{"keepTags": [{"mostRecentlyPushedCount": 10}]}]})",
    .body_limit = namespaces::max_request_bytes,
    .read_only = true,
}};

inline constexpr api::Operation<requests::NamespaceApplication, answers::AppliedNamespaces> apply_namespaces{{
    .id = "applyNamespaces",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = "/v2/_hansa/apply",
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary =
        "Makes the listed namespaces equal to their documents, after checking all of them. Others are not changed.",
    .details = "An omitted field gets its default, except that an omitted `quota`, `managedBy`, `robots` or `disabled` "
               "stays as it is. Each namespace is one commit. If a later one fails, the response has `error`, and a "
               "repetition does the rest. The refusal of an entry has its position in `detail.entry`. An entry may "
               "also be a namespace as the API returns it. Its version and the fields that cannot be set are then "
               "ignored. An entry of listNamespaces gets no defaults.",
    .example = R"({"confirm": true, "namespaces": [{"name": "shop", "members": [{"user": "alice", "role": "owner"}],
                                                     "robots": [{"name": "ci", "role": "writer"}]}]})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::AccessQuestion, answers::AccessDecision> can_i{{
    .id = "canI",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/can-i",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary = "Says whether the caller may do something in a repository, and which rule decides.",
    .example = R"({"action": "pull", "repository": "team/app"})",
}};

inline constexpr api::Operation<api::Nothing, answers::SpaceOverview> get_space{{
    .id = "getSpace",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/space",
    .need = api::Need::admin,
    .modes = catalog::modes::serving,
    .summary = "The account of space of the registry and of its largest namespaces. For administrators.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::SpacePruning, answers::PrunePage> prune_space{{
    .id = "pruneSpace",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = "/v2/_hansa/space/prune",
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "Deletes up to 50 untagged manifests, or blobs without a manifest. For administrators.",
    .details =
        "Children and referrers are spared while their image exists, so repeat all pages until none deletes anything.",
    .example = R"({"part": "untagged", "dryRun": true})",
    .body_limit = namespaces::max_request_bytes,
}};

inline constexpr api::Operation<requests::NamespaceInPath, answers::SpaceOverview> get_namespace_space{{
    .id = "getNamespaceSpace",
    .tag = api::Tag::namespaces,
    .path = "/v2/_hansa/namespaces/{namespace}/space",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary =
        "The account of space of a namespace. An administrator may name any first component of repository names.",
    .example = R"({"namespace": "team"})",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::NamespaceSpacePruning, answers::PrunePage> prune_namespace_space{{
    .id = "pruneNamespaceSpace",
    .tag = api::Tag::namespaces,
    .method = http::Method::post,
    .path = "/v2/_hansa/namespaces/{namespace}/space/prune",
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary = "Like pruneSpace, for one namespace and its maintainers.",
    .example = R"({"namespace": "team", "part": "untagged", "dryRun": true})",
}};

}  // namespace hansa::operations
