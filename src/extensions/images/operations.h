// The operations that tag, promote and delete images. See host/api/admin/operation.h.
//
// The handlers check the rights, because those depend on the repositories that a request names. The changes can take
// minutes, so each has a queue of its own instead of a turn, and delays no other change.
#pragma once

#include "extensions/images/answers.h"
#include "extensions/images/requests.h"
#include "host/api/admin/operation.h"

namespace hansa::operations {

inline constexpr api::Operation<requests::TagDescriptions, answers::DescribedTags> describe_tags{{
    .id = "describeTags",
    .tag = api::Tag::content,
    .path = "/v2/_hansa/tags",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary =
        "Up to 100 tags in their natural order, either those of an image or those of the given names that exist.",
    .example = R"({"repository": "app"})",
}};

inline constexpr api::Operation<requests::ImageCopy, answers::ImageCopy> copy_image{{
    .id = "copyImage",
    .tag = api::Tag::content,
    .method = http::Method::post,
    .path = "/v2/_hansa/copies",
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary =
        "Adds a tag, or promotes an image with its platforms and attachments, under the rules of a pull and a push.",
    .example = R"({"repository": "app", "reference": "v1", "tag": "stable", "dryRun": true})",
    .takes_turn = false,
}};

inline constexpr api::Operation<requests::PushOrderReview, answers::PushOrder> review_push_order{{
    .id = "reviewPushOrder",
    .tag = api::Tag::content,
    .method = http::Method::post,
    .path = "/v2/_hansa/push-order",
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary =
        "Previews or confirms retention for the tags whose push times are guesses. For owners and administrators.",
    .example = R"({"repository": "app"})",
    .takes_turn = false,
}};

inline constexpr api::Operation<requests::ContentDeletion, answers::Deletion> delete_images{{
    .id = "deleteImages",
    .tag = api::Tag::content,
    .method = http::Method::post,
    .path = "/v2/_hansa/deletions",
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary = "Deletes an image, a repository, or all repositories of a namespace, under the rules of a delete.",
    .details = "Repeat it with `last` while there is a `next`, also in a dry run, and add up the figures. The first "
               "steps only check the rules. A push during the deletion ends it with 409. After any error, begin again "
               "without `last`.",
    .example = R"({"repository": "app", "dryRun": true})",
    .takes_turn = false,
}};

}  // namespace hansa::operations
