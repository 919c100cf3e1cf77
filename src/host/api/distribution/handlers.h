// The handlers behind distribution::routes(), one per method and pattern.
#pragma once

#include "host/api/route.h"

namespace hansa::api::distribution {

using ResponseTask = io::Task<Result<http::Response>>;

ResponseTask ping(Call& call);

// lists.cc
ResponseTask list_repositories(Call& call);
ResponseTask list_tags(Call& call);
ResponseTask list_referrers(Call& call);

// manifests.cc
ResponseTask get_manifest(Call& call);
ResponseTask head_manifest(Call& call);
ResponseTask put_manifest(Call& call);
ResponseTask delete_manifest(Call& call);

// blobs.cc
ResponseTask get_blob(Call& call);
ResponseTask head_blob(Call& call);
ResponseTask delete_blob(Call& call);

// uploads.cc
ResponseTask begin_upload(Call& call);
ResponseTask upload_status(Call& call);
ResponseTask append_upload(Call& call);
ResponseTask finish_upload(Call& call);
ResponseTask cancel_upload(Call& call);

}  // namespace hansa::api::distribution
