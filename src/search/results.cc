#include "search/results.h"

namespace hansa::search {

std::string_view to_string(Kind kind) {
  switch (kind) {
    case Kind::image: return "image";
    case Kind::index: return "index";
    case Kind::helm_chart: return "helm_chart";
    case Kind::signature: return "signature";
    case Kind::sbom: return "sbom";
    case Kind::other: break;
  }
  return "other";
}

std::string_view to_string(Status::State state) {
  switch (state) {
    case Status::State::building: return "building";
    case Status::State::ready: return "ready";
    case Status::State::failing: break;
  }
  return "failing";
}

}  // namespace hansa::search
