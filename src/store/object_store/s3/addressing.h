// Turns the settings of the S3 driver into the bucket's URL and the headers of new objects. Pure functions.
#pragma once

#include "base/io/http_client.h"
#include "base/result.h"
#include "net/aws/environment.h"
#include "net/aws/session.h"
#include "store/object_store/object_store.h"
#include "store/object_store/settings.h"

namespace hansa::object_store::s3 {

// The endpoint of the result is that of the bucket, with its name in the host or in the path. Fails with
// ErrorCode::invalid or unsupported.
Result<aws::SessionOptions> session_options(const Settings& settings, const aws::Environment& environment);

// Returns the headers for encryption, storage class and ACL.
io::HttpHeaders creation_headers(const S3Settings& settings, ObjectKind kind);

}  // namespace hansa::object_store::s3
