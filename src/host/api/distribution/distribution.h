// The routes of the OCI distribution specification (as of its main branch) and of Docker's registry API: /v2/...
//
//   ping        GET, HEAD /v2/
//   catalog     GET /v2/_catalog                                   n, last
//   tags        GET /v2/{name}/tags/list                           n, last
//   manifests   GET, HEAD, PUT, DELETE /v2/{name}/manifests/{reference}   PUT: tag (repeatable)
//   referrers   GET /v2/{name}/referrers/{digest}                  artifactType (repeatable), n, last
//   blobs       GET, HEAD, DELETE /v2/{name}/blobs/{digest}
//   uploads     POST /v2/{name}/blobs/uploads/                     mount, from, digest, digest-algorithm
//               GET, PATCH, PUT, DELETE /v2/{name}/blobs/uploads/{session}   PUT: digest
//
// The last column lists the query parameters. Unknown parameters are ignored. Location and Link headers are relative,
// except in a redirect to another member.
#pragma once

#include <vector>

#include "host/api/route.h"

namespace hansa::api::distribution {

std::vector<Route> routes();

}  // namespace hansa::api::distribution
