// An answer of the admin API is one struct in the namespace hansa::answers, in a header whose name ends in "answers.h".
// Only its list of fields (base/json_fields.h) spells the JSON names. The OpenAPI file has a schema of the same name.
//
//   struct Thing {
//     static constexpr const char* about = "A thing.";  // Optional.
//     std::string name = {};
//     std::optional<std::uint64_t> age_seconds = {};
//     std::optional<std::string> owner = {};
//   };
//   void for_fields(Is<Thing> auto& self, auto field) {
//     field("name", self.name);                                           // `required` in the schema.
//     field("ageSeconds", self.age_seconds);                              // `required` and `nullable`.
//     field.sparse("owner", self.owner, {"Only administrators see it."});  // Not `required`.
//   }
//
// All functions are pure.
#pragma once

#include <type_traits>

#include "base/assert.h"
#include "base/json_fields.h"

namespace hansa {

// Returns the answer that `json` holds. The server may have another version, so unknown fields are ignored, and a field
// that is absent or has another type keeps its default.
template <class Struct>
Struct read_answer(const Json& json) {
  Struct answer;
  read_json(json, answer, Strictness::lenient);
  return answer;
}

// Lets the list of a derived struct begin with that of its base: `for_fields(as_base<Thing>(self), field);`.
template <class Base, class Derived>
std::conditional_t<std::is_const_v<Derived>, const Base, Base>& as_base(Derived& derived) {
  return derived;
}

struct FieldNameSearch {
  const void* wanted;
  const char*& found;

  void operator()(const char* name, const auto& member, FieldPresence) const {
    if (&member == wanted) found = name;
  }
};

// Returns "ageSeconds" for &Thing::age_seconds. It serves code that must keep the unknown fields of a document.
template <class Member, class Struct>
const char* json_name(Member Struct::* member) {
  const Struct sample{};
  const char* name = nullptr;
  visit_fields(sample, FieldNameSearch{&(sample.*member), name});
  HANSA_ASSERT(name != nullptr, "the member is not in the list of fields");
  return name;
}

}  // namespace hansa
