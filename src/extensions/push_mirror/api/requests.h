// The requests about push mirrors. See base/request.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/answer.h"
#include "base/oci/name.h"
#include "base/request.h"

namespace hansa::requests {

struct PushMirrorNamespace {
  std::string name_space = {};
};
void for_fields(Is<PushMirrorNamespace> auto& self, auto field) {
  field("namespace", self.name_space);
}

struct PushMirrorArrival {
  oci::RepositoryName repository = {};
  std::string reference = {};
  std::string digest = {};
};
void for_fields(Is<PushMirrorArrival> auto& self, auto field) {
  field("name", self.repository, {.about = "May contain plain or encoded slashes."});
  field("reference", self.reference, {.about = "A tag or digest."});
  field.sparse("digest", self.digest, {.about = "The value that the tag must have.", .format = FieldFormat::text});
}

struct OnePushMirror {
  std::string mirror = {};
};
void for_fields(Is<OnePushMirror> auto& self, auto field, FieldFormat format = FieldFormat::any) {
  field("mirror", self.mirror, {.about = "The name of the rule.", .format = format});
}

struct PushMirrorComparison : OnePushMirror {
  std::optional<oci::RepositoryName> repository = {};
  std::string last = {};
};
void for_fields(Is<PushMirrorComparison> auto& self, auto field) {
  for_fields(as_base<OnePushMirror>(self), field);
  field.sparse("repository", self.repository, {.about = "Without it, the answer lists the repositories."});
  field.sparse("last", self.last, {.about = "The field `next` of the previous page.", .format = FieldFormat::text});
}

struct PushMirrorResolution : OnePushMirror {
  std::string keep = {};
  std::string image = {};
  bool all = false;
};
void for_fields(Is<PushMirrorResolution> auto& self, auto field) {
  for_fields(as_base<OnePushMirror>(self), field);
  field("keep", self.keep, {.choices = "source target"});
  field.sparse("image", self.image, {.about = "As the status names it.", .format = FieldFormat::text});
  field.sparse("all", self.all, {.about = "Instead of `image`."});
}

struct PushMirrorDeletes : OnePushMirror {
  std::optional<std::uint64_t> count = {};
  bool keep_target = false;
};
void for_fields(Is<PushMirrorDeletes> auto& self, auto field) {
  for_fields(as_base<OnePushMirror>(self), field);
  field.sparse("count", self.count, {.about = "Any number but `heldDeletes` gets 409."});
  field.sparse("keepTarget", self.keep_target, {.about = "Drops the deletes."});
}

// Its name need not be that of a configured rule, so the name itself is checked.
struct PushMirrorReset : OnePushMirror {};
void for_fields(Is<PushMirrorReset> auto& self, auto field) {
  for_fields(as_base<OnePushMirror>(self), field, FieldFormat::line);
}

}  // namespace hansa::requests
