#include "cluster/membership/member_watch.h"

#include "cluster/membership/member_names.h"

namespace hansa::cluster {

MemberWatch::Contact MemberWatch::contact_of(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = contacts_.find(id);
  return known == contacts_.end() ? Contact() : known->second;
}

bool MemberWatch::responds(const io::NodeId& id) const {
  if (id == members_.self() || heartbeats_.fresh(id)) return true;
  const Contact contact = contact_of(id);
  return contact.heard && contact.silent_checks < max_silent_checks;
}

void MemberWatch::check() {
  const auto members = members_.members();
  const auto name_of = [&members](const std::string& id) {
    MemberNames names;
    for (const MemberState& member : members) names.add(member.id.value(), member.record);
    return names.of(id);
  };
  std::map<io::NodeId, Contact> contacts;
  for (const MemberState& member : members) {
    if (member.id == members_.self()) continue;
    const std::string& id = member.id.value();
    Contact contact = contact_of(member.id);
    const bool was_down = contact.silent_checks == max_silent_checks;
    if (heartbeats_.fresh(member.id)) {
      contact = {.heard = true, .silent_checks = 0};
      if (was_down) log_.info("a member is responding again", {{"member", name_of(id)}, {"node", id}});
    } else if (!was_down && ++contact.silent_checks == max_silent_checks) {
      log_.warn("a member is not responding", {{"member", name_of(id)},
                                               {"node", id},
                                               {"address", member.record.addresses.peer},
                                               {"error", heartbeats_.report(member.id).error}});
    }
    contacts.emplace(member.id, contact);
  }
  const MutexLock guard(mutex_);
  contacts_ = std::move(contacts);
}

}  // namespace hansa::cluster
