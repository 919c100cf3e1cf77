// Reads YAML files of several documents, and finds the line of a value for an error message. Pure functions.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "host/config/value.h"

namespace hansa::config {

// Like parse_yaml(). The limits of value.h apply to all documents together. An empty document is a null value.
Result<std::vector<Value>> parse_yaml_stream(std::string_view text);

// Returns the line, counted from 1, of a path such as "members[0].user" in a document of `text`, which may also be
// JSON. If the path does not exist, returns the line of its longest part that does. Returns 0 if the line is unknown.
std::size_t line_of_path(std::string_view text, std::size_t document, std::string_view path);

}  // namespace hansa::config
