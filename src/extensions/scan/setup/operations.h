// The operations of the vulnerability scanner. See host/api/admin/operation.h.
#pragma once

#include <string>

#include "extensions/scan/answers.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

struct ScannedImage {
  oci::RepositoryName name = {};
  std::string reference = {};
};
void for_fields(Is<ScannedImage> auto& self, auto field) {
  field("name", self.name, {"May contain plain or encoded slashes."});
  field("reference", self.reference, {"A tag or digest."});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, answers::ScanStatus> scan_status{{
    .id = "scanStatus",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/admin/scans",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "The state of the scanner. It returns 409 without extensions.search.cve.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<api::Nothing, api::Nothing> retry_scans{{
    .id = "retryScans",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/scans/retry",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "Asks all nodes to repeat the failed scans.",
    .details = "The request is stored, and all nodes act on it. Without extensions.search.cve it gets 409.",
}};

inline constexpr api::Operation<api::Nothing, api::Nothing> update_scan_databases{{
    .id = "updateScanDatabases",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/scans/update",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "Asks all nodes to look for new databases.",
    .details = "The request is stored, and all nodes act on it. Without extensions.search.cve it gets 409.",
}};

inline constexpr api::Operation<requests::ScannedImage, answers::ScanResult> scan_result{{
    .id = "scanResult",
    .tag = api::Tag::content,
    .path = "/v2/{name}/_hansa/scan/{reference}",
    .need = api::Need::read,
    .modes = catalog::modes::serving,
    .summary = "The vulnerabilities of an image. It needs extensions.search.cve.",
    .example = R"({"name": "app", "reference": "v1"})",
    .ignores_unknown = true,
}};

}  // namespace hansa::operations
