#include "net/cloud/xml.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "net/cloud/exchange.h"

namespace hansa::cloud {

Result<pugi::xml_document> parse_xml(std::string_view text) {
  const auto is_markup = [](char c) { return c == '<' || c == '='; };
  if (text.size() > max_response_bytes || std::cmp_greater(std::ranges::count_if(text, is_markup), max_xml_markup)) {
    return make_error(ErrorCode::invalid,
                      fmt::format("the XML has more than {} bytes, or more than {} tags and attributes",
                                  max_response_bytes, max_xml_markup));
  }
  pugi::xml_document document;
  if (!document.load_buffer(text.data(), text.size())) return make_error(ErrorCode::invalid, "it is not XML");
  return document;
}

}  // namespace hansa::cloud
