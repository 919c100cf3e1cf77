// The ObjectStore driver for Amazon S3 and compatible servers.
//
// Permissions: s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload on the objects, s3:ListBucket
// and s3:ListBucketMultipartUploads on the bucket, and s3:PutObjectAcl if `objectacl` is not "private".
#pragma once

#include <memory>

#include "base/result.h"
#include "net/cloud/driver_ports.h"
#include "store/object_store/object_store.h"
#include "store/object_store/settings.h"

namespace hansa::object_store::s3 {

// Sends no request. Fails with ErrorCode::invalid or unsupported if the settings are unusable. Reads the AWS profile
// files, so call it during startup. REQUIRES: `settings.driver` holds S3Settings.
Result<std::unique_ptr<ObjectStore>> open(cloud::DriverPorts ports, const Settings& settings);

}  // namespace hansa::object_store::s3
