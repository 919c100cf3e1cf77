// Removes what a client must not learn from the text of an error.
#pragma once

#include <string>
#include <string_view>

namespace hansa {

// Returns `text` with each absolute file path replaced by "<path>". URLs and the paths of the API ("/v2/...") are kept.
std::string without_paths(std::string_view text);

}  // namespace hansa
