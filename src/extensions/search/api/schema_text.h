// The text of schema.graphql, which cmake/search_schema.cmake embeds in the program.
#pragma once

#include <string_view>

namespace hansa::api::search {

std::string_view schema_text();

}  // namespace hansa::api::search
