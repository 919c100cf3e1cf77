// Referrers and listings. A listing passes a barrier like any other read, so it is recorded as a read of each tag or
// referrer that it could contain, whether present or absent (P3).
#include <algorithm>

#include "sim/workloads/cluster_clients.h"

namespace hansa::sim {
// Attaches an artifact to an image that was just pulled, as a signing tool does. The subject may be deleted meanwhile.
io::Task<void> ClusterClients::attach(Client& client) {
  const auto repository = draw_repository(client);
  const auto subject = co_await read_any_tag(client, repository);
  if (!subject || !images_.contains(*subject)) co_return;
  const Image attachment = draw_attachment(client.random, images_.at(*subject));
  images_.emplace(attachment.digest, attachment);
  attached_[repository][*subject].insert(attachment.digest);
  const auto began = world_.now();
  const bool pushed = co_await push_part(client, repository, attachment);
  if (!pushed) co_return;
  const std::size_t member = draw_member(client);
  const auto listed = co_await list_referrers(client, member, repository, *subject);
  const bool may_be_gone = erased_.contains(repository.text() + "@" + attachment.digest.text());
  if (!listed || listed->contains(attachment.digest) || may_be_gone || world_.now() - began >= grace_) co_return;
  violation("P3 violated: " + client.label(member) + ": the referrers of " + subject->text() + " omit " +
            attachment.digest.text() + ", which was just pushed");
}

io::Task<void> ClusterClients::read_listings(Client& client) {
  const auto repository = draw_repository(client);
  const auto& known = attached_[repository];
  if (known.empty() || client.random.one_in(3)) {
    co_await list_tags(client, draw_member(client), repository);
    co_return;
  }
  const auto [subject, attachments] = drawn_from(known, client.random);
  if (client.random.one_in(4)) co_await erase(client, repository, drawn_from(attachments, client.random));
  co_await list_referrers(client, draw_member(client), repository, subject);
}

io::Task<bool> ClusterClients::list_tags(Client& client, std::size_t member, oci::RepositoryName repository) {
  const auto began = world_.now();
  Request<registry::NameList> list = [credentials = access(client), repository](registry::Registry& registry) {
    return registry.list_tags(credentials, repository, {});
  };
  const auto answer = co_await members_.call<Result<registry::NameList>>(member, std::move(list));
  const bool unknown = failed_with(answer, ErrorCode::not_found);  // The repository is empty.
  if (!unknown && (!succeeded(answer) || (*answer)->stale)) co_return false;
  const auto names = unknown ? std::vector<std::string>() : (*answer)->names;
  if (!std::ranges::is_sorted(names, std::less_equal()))
    violation(client.label(member) + ": the tag list is not sorted");
  for (std::uint64_t i = 0; i < tag_count_; ++i) {
    const bool listed = std::ranges::binary_search(names, tag_name(i));
    // The tag is absent (read) or not (differs).
    const auto kind = listed ? Operation::Kind::differs : Operation::Kind::read;
    record_operation(tag_history(repository, tag_name(i)), client, member, kind, "", began, true);
  }
  co_return true;
}

io::Task<std::optional<std::set<oci::Digest>>> ClusterClients::list_referrers(Client& client, std::size_t member,
                                                                              oci::RepositoryName repository,
                                                                              oci::Digest subject) {
  const auto began = world_.now();
  Request<registry::ReferrerList> list = [credentials = access(client), repository,
                                          subject](registry::Registry& registry) {
    return registry.list_referrers(credentials, repository, subject, {}, {});
  };
  const auto answer = co_await members_.call<Result<registry::ReferrerList>>(member, std::move(list));
  if (!succeeded(answer) || (*answer)->stale) co_return std::nullopt;
  const auto& attachments = attached_[repository][subject];
  std::set<oci::Digest> listed;
  for (const auto& referrer : (*answer)->referrers) {
    listed.insert(referrer.descriptor.digest);
    if (attachments.contains(referrer.descriptor.digest)) continue;
    violation(client.label(member) + ": " + referrer.descriptor.digest.text() +
              " is listed as a referrer but was never attached to " + subject.text());
  }
  for (const oci::Digest& one : attachments) {
    record_operation(manifest_history(repository, one), client, member, Operation::Kind::read,
                     listed.contains(one) ? std::string(present) : std::string(), began, true);
  }
  co_return listed;
}

// Checks at the end of a run that a member serves every listing and the blobs of every listed referrer.
io::Task<void> ClusterClients::check_lists(Client& client, std::size_t member, oci::RepositoryName repository) {
  const bool tags = co_await list_tags(client, member, repository);
  if (!tags) violation(client.label(member) + ": the tags of " + repository.text() + " cannot be listed");
  const auto known = attached_[repository];
  for (const auto& [subject, attachments] : known) {
    const auto listed = co_await list_referrers(client, member, repository, subject);
    if (!listed) {
      violation(client.label(member) + ": the referrers of " + subject.text() + " cannot be listed");
      continue;
    }
    // A referrer whose subject was deleted may be collected meanwhile.
    for (const oci::Digest& one : *listed) co_await read_blobs(client, member, repository, one, false);
  }
}

}  // namespace hansa::sim
