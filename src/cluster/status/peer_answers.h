// The parts of the cluster status that list the peers which are not in use. See base/answer.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct AvoidedPeer {
  std::string peer = {};
  std::string cause = {};
  std::string reason = {};
  std::string work = {};
  std::vector<std::string> by = {};
};
void for_fields(Is<AvoidedPeer> auto& self, auto field) {
  field("peer", self.peer, {.about = "The name of a member, or the URL under which a cache node knows the peer."});
  field("cause", self.cause, {.about = "A short name of the reason, such as `down`, `slow` or `wrong_bytes`."});
  field("reason", self.reason, {.about = "The reason as a sentence about the peer."});
  field("work", self.work,
        {.about = "The work for which the peer is avoided: `any`, `replicas`, `chains` or `commits`."});
  field("by", self.by, {.about = "The names of the members, or the URLs of the cache nodes, that avoid the peer."});
}

struct MissingCacheNode {
  std::string site = {};
  std::string url = {};
  std::uint64_t silent_seconds = 0;
};
void for_fields(Is<MissingCacheNode> auto& self, auto field) {
  field("site", self.site);
  field("url", self.url);
  field("silentSeconds", self.silent_seconds, {.about = "The time since its last report."});
}

}  // namespace hansa::answers
