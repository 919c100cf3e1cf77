#include "host/node/space_advice.h"

#include "base/size_text.h"
#include "host/node/components.h"
#include "registry/maintenance/retention/retention_waits.h"
#include "registry/space_account.h"

namespace hansa::node {

std::string advice_for_full_disk(Node& node, const auth::Access& who) {
  auto account = registry::read_account(node.catalog(), node.components().service.upload_bytes().total);
  if (!account) return {};
  const auto name = oci::RepositoryName::parse(account->keeping_most);
  if (name && !who.may(auth::Action::read, *name)) account->keeping_most.clear();
  const std::string advice = space_advice(*account);
  // Each member removes only its own files.
  const Options& options = node.components().options;
  const std::string where = options.cluster && !options.bucket ? " on every member" : "";
  return account->total() == 0 ? advice : advice + "; the space of deleted content returns with `hansa gc`" + where;
}

std::vector<std::string> left_by_collection(Node& node) {
  using registry::SpacePart;
  const auto account = registry::read_account(node.catalog(), 0).value_or(registry::SpaceAccount{});
  auto lines = node.catalog().read(maintenance::describe_retention_waits, "").value_or(std::vector<std::string>());
  for (const SpacePart part : {SpacePart::kept, SpacePart::untagged, SpacePart::unattached, SpacePart::waiting}) {
    if (account.bytes(part) == 0) continue;
    lines.push_back(
        fmt::format("{} still take {}: {}", label_of(part), size_text(account.bytes(part)), remedy_for(account, part)));
  }
  return lines;
}

}  // namespace hansa::node
