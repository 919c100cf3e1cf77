# Embeds the GraphQL schema in the module `extensions/search/api`. The generated source changes only if the schema does.
set(schema_file ${CMAKE_SOURCE_DIR}/src/extensions/search/api/schema.graphql)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${schema_file})
file(READ ${schema_file} schema)
file(CONFIGURE OUTPUT generated/search_schema.cc @ONLY CONTENT [[
#include "extensions/search/api/schema_text.h"

std::string_view hansa::api::search::schema_text() {
  return R"schema(@schema@)schema";
}
]])
hansa_library_of(extensions/search/api library)
target_sources(${library} PRIVATE ${CMAKE_BINARY_DIR}/generated/search_schema.cc)
