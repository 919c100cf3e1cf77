// Ranges of objects in HTTP (RFC 9110, section 14), as all drivers use them.
#pragma once

#include <optional>
#include <string>

#include "base/io/http_client.h"
#include "store/object_store/object_store.h"

namespace hansa::object_store {

// Returns the value of a Range header.
std::string range_header(ByteRange range);
// Converts the successful response to a GET of `range`. Fails with ErrorCode::invalid if the response has no size or
// contains other bytes than the requested ones.
Result<ObjectBody> object_body(io::HttpAnswer answer, std::optional<ByteRange> range);

}  // namespace hansa::object_store
