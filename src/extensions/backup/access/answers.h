// The answers of `hansa suspended`, and of the routes from which a backup reads. See base/answer.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct Grant {
  std::string kind = {};
  std::string id = {};
  std::string user = {};
  std::string name_space = {};
  std::string detail = {};
};
void for_fields(Is<Grant> auto& self, auto field) {
  field("kind", self.kind);
  field("id", self.id);
  field("user", self.user);
  field("namespace", self.name_space);
  field("detail", self.detail);
}

struct GrantPage {
  static constexpr const char* about = "A page of grants. A page before the last may be empty.";
  std::vector<Grant> grants = {};
  std::string next = {};
};
void for_fields(Is<GrantPage> auto& self, auto field) {
  field("grants", self.grants);
  field.sparse("next", self.next, {"Present if there is another page."});
}

struct StoredBlobSize {
  std::uint64_t size = 0;
};
void for_fields(Is<StoredBlobSize> auto& self, auto field) {
  field("size", self.size, {"In bytes."});
}

}  // namespace hansa::answers
