#include "base/redact.h"

#include <algorithm>

namespace hansa {

std::string without_paths(std::string_view text) {
  constexpr std::string_view openers = " \n(\"'=";
  constexpr std::string_view closers = " \n)\"',;";
  std::string out;
  for (std::size_t at = 0; at < text.size();) {
    const bool begins_word = at == 0 || openers.contains(text[at - 1]);
    std::size_t end = at;
    if (begins_word && text[at] == '/') end = std::min(text.find_first_of(closers, at), text.size());
    while (end > at && (text[end - 1] == ':' || text[end - 1] == '.')) --end;
    if (end - at > 1 && !text.substr(at).starts_with("/v2/")) {
      out += "<path>";
      at = end;
    } else {
      out += text[at++];
    }
  }
  return out;
}

}  // namespace hansa
