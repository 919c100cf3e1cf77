// The XML documents of the S3 API. Pure functions.
//
// The parsers fail with ErrorCode::invalid for any other document, so that the page of a wrong server is never taken
// for an empty list. They return keys without `root`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/cloud/url.h"
#include "store/object_store/object_store.h"

namespace hansa::object_store::s3 {

Result<Page<ObjectInfo>> parse_object_list(std::string_view xml, std::string_view root);
Result<Page<MultipartUpload>> parse_upload_list(std::string_view xml, std::string_view root);
// Returns the parameters that continue a list of uploads, given the token from parse_upload_list().
cloud::Query upload_list_markers(std::string_view token);
Result<std::string> parse_upload_id(std::string_view xml);

std::string completion_document(const std::vector<UploadedPart>& parts);
bool is_completion_result(std::string_view xml);

// Returns an ETag without its quotation marks, which servers do not write consistently.
std::string version_of(std::string_view etag);

}  // namespace hansa::object_store::s3
