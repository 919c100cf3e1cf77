#include "extensions/search/results.h"

namespace hansa::search {

std::string_view to_string(Status::State state) {
  switch (state) {
    case Status::State::building: return "building";
    case Status::State::ready: return "ready";
    case Status::State::failing: break;
  }
  return "failing";
}

}  // namespace hansa::search
