// The one parser for the XML of cloud providers. It needs no limit on depth or on entities, because pugixml neither
// recurses nor expands the entities that a document declares.
//
// Thread safety: the function is pure.
#pragma once

#include <cstddef>
#include <pugixml.hpp>
#include <string_view>

#include "base/result.h"

namespace hansa::cloud {

// The maximum number of tags and attributes in a document, each of which can take over 100 bytes of memory. It allows
// 100 for each of the 5,000 blobs on a page of Azure.
inline constexpr std::size_t max_xml_markup = 500'000;

// Fails with ErrorCode::invalid if `text` is not XML, or exceeds max_response_bytes or max_xml_markup.
Result<pugi::xml_document> parse_xml(std::string_view text);

}  // namespace hansa::cloud
