// The main client operations of ClusterClients.
#include "sim/workloads/cluster_clients.h"

#include <algorithm>

#include "sim/workloads/read_blob.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t pause_ms = 600;  // Maximum pause between a client's operations.
constexpr io::Duration slowest_client = std::chrono::milliseconds(3500);

}  // namespace

ClusterClients::ClusterClients(World& world, SimMembers& members, io::Duration grace, std::size_t clients,
                               std::size_t operations)
    : world_(world),
      members_(members),
      grace_(grace),
      operations_(operations),
      executor_(world, "clients"),
      random_(world.random("workload")),
      blob_random_(world.random("blobs")),
      tag_count_(random_.between(1, 3)),
      history_(
          world, grace,
          [&members](SimRandom& random, HistoryClient::Action action) {
            return members.call_node<Result<void>>(random.below(members.size()), std::move(action));
          },
          [this](const std::string& what) { violation(what); }) {
  for (std::size_t i = 0; i <= clients; ++i) clients_.emplace_back(i, world.seed());
  repositories_.push_back(*oci::RepositoryName::parse("team/app"));
  if (random_.one_in(2)) repositories_.push_back(*oci::RepositoryName::parse("team/lib"));
}

auth::Access ClusterClients::access(const Client& client) const {
  return {auth::Identity{.user = "client" + std::to_string(client.number), .groups = {}}, auth::allow_everything()};
}

void ClusterClients::violation(const std::string& what) {
  violations_.push_back(what);
  members_.log(0).error("VIOLATION " + what);
  world_.note("violation");
}

oci::RepositoryName ClusterClients::draw_repository(Client& client) {
  return repositories_[client.random.below(repositories_.size())];
}

History& ClusterClients::tag_history(const oci::RepositoryName& repository, const std::string& tag) {
  return tags_.try_emplace(repository.text() + ":" + tag).first->second;
}

History& ClusterClients::manifest_history(const oci::RepositoryName& repository, const oci::Digest& digest) {
  return manifests_.try_emplace(repository.text() + "@" + digest.text(), true).first->second;
}

void ClusterClients::record_operation(History& history, Client& client, std::size_t member, Operation::Kind kind,
                                      std::string value, io::Duration began, bool known, std::string expected) {
  history.add({.kind = kind,
               .value = std::move(value),
               .began = began,
               .ended = world_.now(),
               .known = known,
               .actor = client.label(member),
               .expected = std::move(expected)});
}

// ---- push -------------------------------------------------------------------------------------------------------

// Sends each request to a random member (P9). Only a 201 is durable, so a power failure may lose an open session's
// data.
io::Task<bool> ClusterClients::upload(Client& client, oci::RepositoryName repository, const std::string& content) {
  const auto credentials = access(client);
  const auto crashes = crashes_;
  Request<registry::UploadStatus> begin = [credentials, repository](registry::Registry& registry) {
    return registry.begin_upload(credentials, repository, oci::Algorithm::sha256);
  };
  const auto begun = co_await members_.call<Result<registry::UploadStatus>>(draw_member(client), std::move(begin));
  if (!succeeded(begun)) co_return false;
  const std::string session = (*begun)->session;
  const std::size_t cut = client.random.below(content.size() + 1);
  const auto first = std::make_shared<io::MemorySource>(as_bytes(content).first(cut));
  Request<registry::UploadStatus> append = [credentials, repository, session, first](registry::Registry& registry) {
    return registry.append_upload(credentials, repository, session, std::nullopt, *first);
  };
  const auto appended = co_await members_.call<Result<registry::UploadStatus>>(draw_member(client), std::move(append));
  std::size_t sent = cut;
  std::optional<registry::ChunkRange> range;
  if (!succeeded(appended)) {
    // Query the upload's offset through another member and resume from there.
    Request<registry::UploadStatus> get_status = [credentials, repository, session](registry::Registry& registry) {
      return registry.upload_status(credentials, repository, session);
    };
    const auto status =
        co_await members_.call<Result<registry::UploadStatus>>(draw_member(client), std::move(get_status));
    if (!succeeded(status)) co_return false;
    sent = (*status)->received;
    if (sent < content.size()) range = {.first = sent, .last = content.size() - 1};
  }
  const auto rest = std::make_shared<io::MemorySource>(as_bytes(content).subspan(sent));
  const auto digest = sha256(content);
  Request<void> finish = [credentials, repository, session, range, rest, digest](registry::Registry& registry) {
    return registry.finish_upload(credentials, repository, session, range, *rest, digest);
  };
  const std::size_t last = draw_member(client);
  const auto began = world_.now();
  // If the session cannot be found, an existing blob satisfies the PUT, even if a data loss has left only one replica
  // of it.
  const bool was_short = lacks_copies(digest);
  const auto finished = co_await members_.call<Result<void>>(last, std::move(finish));
  if (refused(finished) && finished->error().code == ErrorCode::invalid && crashes == crashes_) {
    violation("P9 violated: " + client.label(last) +
              ": a valid upload was rejected although no member crashed: " + describe(finished->error()));
  }
  if (!succeeded(finished)) co_return false;
  check_durable(client, digest, began, was_short);
  if (client.random.one_in(4)) co_await retry_final_put(client, repository, session, digest, last, began);
  co_return true;
}

io::Task<bool> ClusterClients::push_blob(Client& client, oci::RepositoryName repository, const std::string& content) {
  const auto credentials = access(client);
  const auto digest = sha256(content);
  offered_.insert(repository.text() + "@" + digest.text());
  if (client.random.one_in(4)) co_return co_await upload(client, std::move(repository), content);  // Skips the HEAD.
  Request<registry::BlobHead> send_head = [credentials, repository, digest](registry::Registry& registry) {
    return registry.head_blob(credentials, repository, digest);
  };
  const auto head = co_await members_.call<Result<registry::BlobHead>>(draw_member(client), std::move(send_head));
  if (succeeded(head) && !(*head)->stale) co_return true;  // The HEAD protects the blob for a grace period (P7).
  co_return co_await upload(client, std::move(repository), content);
}

io::Task<Answer<registry::ManifestPushed>> ClusterClients::put_manifest(Client& client, std::size_t member,
                                                                        oci::RepositoryName repository, Image image,
                                                                        oci::Reference reference,
                                                                        std::optional<std::string> expected) {
  offered_.insert(repository.text() + "@" + image.digest.text());
  const auto began = world_.now();
  const auto body =
      std::make_shared<registry::ManifestPush>(registry::ManifestPush{.reference = reference,
                                                                      .tags = {},
                                                                      .media_type = std::string(image.type),
                                                                      .body = image.body,
                                                                      .if_match = std::nullopt,
                                                                      .if_none_match = expected && expected->empty()});
  if (expected && !expected->empty()) body->if_match = *oci::Digest::parse(*expected);
  Request<registry::ManifestPushed> put = [credentials = access(client), repository,
                                           body](registry::Registry& registry) {
    return registry.put_manifest(credentials, repository, *body);
  };
  auto answer = co_await members_.call<Result<registry::ManifestPushed>>(member, std::move(put));
  members_.log(member).info("push", {{"repository", repository.text()},
                                     {"reference", oci::to_string(reference)},
                                     {"digest", image.digest.text()},
                                     {"client", client.label(member)},
                                     {"answer", !answer               ? "cut off"
                                                : answer->has_value() ? "done"
                                                                      : describe(answer->error())}});
  if (refused(answer)) co_return answer;
  const bool known = succeeded(answer);
  record_operation(manifest_history(repository, image.digest), client, member, Operation::Kind::write,
                   std::string(present), began, known);
  if (!known) co_return answer;
  ++acknowledged_;
  check_durable(client, image.digest, began, false);
  if ((*answer)->subject != image.subject)
    violation(client.label(member) + ": the response to a push reports the wrong subject");
  co_return answer;
}

io::Task<Answer<registry::ManifestPushed>> ClusterClients::put_tag(Client& client, oci::RepositoryName repository,
                                                                   std::string tag, Image image,
                                                                   std::optional<std::string> expected,
                                                                   std::optional<std::size_t> through) {
  const bool is_new = images_.insert_or_assign(image.digest, image).second;
  if (!is_new && !image.children.empty()) repeated_indexes_.insert(image.digest);
  const std::size_t member = through ? *through : draw_member(client);
  const auto began = world_.now();
  auto answer = co_await put_manifest(client, member, repository, image, *oci::Tag::parse(tag), expected);
  auto& history = tag_history(repository, tag);
  if (refused(answer)) {
    if (expected && answer->error().code == ErrorCode::precondition) {
      record_operation(history, client, member, Operation::Kind::differs, "", began, true, *expected);
    }
    co_return answer;
  }
  const auto kind = expected ? Operation::Kind::swap : Operation::Kind::write;
  record_operation(history, client, member, kind, image.digest.text(), began, succeeded(answer), expected.value_or(""));
  co_return answer;
}

io::Task<void> ClusterClients::push_image(Client& client) {
  const Image image = draw_image(client.random);
  const auto repository = draw_repository(client);
  const auto began = world_.now();
  for (const auto& [digest, content] : image.blobs) {
    const bool pushed = co_await push_blob(client, repository, content);
    if (!pushed) co_return;
    ++acknowledged_;
  }
  if (client.random.one_in(3)) {
    // Simulates a slow client. Blobs that were pushed or confirmed by HEAD must stay for the grace period (P7).
    const io::Duration most = std::min(grace_, slowest_client);
    auto slept = co_await io::sleep_for(io::Duration(client.random.below(static_cast<std::uint64_t>(most.count()))));
    if (!slept) co_return;
  }
  const std::string tag = draw_tag(client);
  auto put = client.random.one_in(2) ? put_watched_tag(client, repository, tag, image, client.random.one_in(3))
                                     : put_tag(client, repository, tag, image);
  const auto answer = co_await std::move(put);
  if (!refused(answer) || world_.now() - began >= grace_) co_return;
  violation("P7 violated: client " + std::to_string(client.number) +
            ": a manifest was rejected although its blobs were acknowledged within the grace period: " +
            describe(answer->error()));
}

// Adds a second tag to a tagged manifest, which may be deleted concurrently.
io::Task<std::optional<oci::Digest>> ClusterClients::read_any_tag(Client& client,
                                                                  const oci::RepositoryName& repository) {
  const std::size_t member = draw_member(client);
  return read_tag(client, member, repository, draw_tag(client));
}

io::Task<void> ClusterClients::retag(Client& client) {
  const auto repository = draw_repository(client);
  const auto shown = co_await read_any_tag(client, repository);
  if (!shown || !images_.contains(*shown)) co_return;
  co_await put_tag(client, repository, draw_tag(client), images_.at(*shown));
}

// ---- pull -------------------------------------------------------------------------------------------------------

io::Task<std::optional<oci::Digest>> ClusterClients::read_tag(Client& client, std::size_t member,
                                                              oci::RepositoryName repository, std::string tag) {
  // A read under a lease takes no virtual time, and a history treats operations of one instant as concurrent.
  if (!co_await io::sleep_for(std::chrono::microseconds(1))) co_return std::nullopt;
  const auto began = world_.now();
  Request<registry::ManifestContent> get = [credentials = access(client), repository,
                                            tag](registry::Registry& registry) {
    return registry.get_manifest(credentials, repository, oci::Reference(*oci::Tag::parse(tag)));
  };
  const auto answer = co_await members_.call<Result<registry::ManifestContent>>(member, std::move(get));
  if (!answer) co_return std::nullopt;
  auto& history = tag_history(repository, tag);
  if (!*answer) {
    if (answer->error().code == ErrorCode::not_found) {
      record_operation(history, client, member, Operation::Kind::read, "", began, true);
    }
    co_return std::nullopt;
  }
  const auto& content = **answer;
  if (content.head.stale) co_return std::nullopt;
  const oci::Digest digest = content.head.digest;
  if (sha256(*content.body) != digest) {
    violation("P4 violated: " + client.label(member) + ": the body of a manifest does not match its digest");
  }
  record_operation(history, client, member, Operation::Kind::read, digest.text(), began, true);
  record_operation(manifest_history(repository, digest), client, member, Operation::Kind::read, std::string(present),
                   began, true);
  co_return digest;
}

io::Task<bool> ClusterClients::read_manifest(Client& client, std::size_t member, oci::RepositoryName repository,
                                             oci::Digest digest) {
  const auto began = world_.now();
  Request<registry::ManifestHead> head = [credentials = access(client), repository,
                                          digest](registry::Registry& registry) {
    return registry.head_manifest(credentials, repository, oci::Reference(digest));
  };
  const auto answer = co_await members_.call<Result<registry::ManifestHead>>(member, std::move(head));
  const bool found = succeeded(answer) && !(*answer)->stale;
  const bool missing = refused(answer) && answer->error().code == ErrorCode::not_found;
  if (found || missing) {
    record_operation(manifest_history(repository, digest), client, member, Operation::Kind::read,
                     found ? std::string(present) : std::string(), began, true);
  }
  co_return found;
}

io::Task<void> ClusterClients::read_blobs(Client& client, std::size_t member, oci::RepositoryName repository,
                                          oci::Digest digest, bool must_succeed) {
  if (!images_.contains(digest)) co_return;
  const auto blobs = images_.at(digest).blobs;
  const bool sparse = !images_.at(digest).children.empty() && !complete_indexes_.contains(digest);
  for (const auto& [wanted, content] : blobs) {
    Request<std::string> get = [credentials = access(client), repository, blob = wanted](registry::Registry& registry) {
      return read_blob(registry, credentials, repository, blob);
    };
    const auto answer = co_await members_.call<Result<std::string>>(member, std::move(get));
    const std::string what = client.label(member) + ": blob " + wanted.text() + " of " + digest.text();
    if (succeeded(answer)) {
      if (**answer != content) violation("P4 violated: " + what + " has the wrong content");
      continue;
    }
    if ((sparse || repeated_indexes_.contains(digest)) && failed_with(answer, ErrorCode::not_found)) continue;
    const std::string reason = answer ? describe(answer->error()) : std::string("cut off");
    if (must_succeed) violation("P1 violated: " + what + " cannot be read after all faults were healed: " + reason);
    if (must_succeed || !refused(answer)) continue;
    // If the manifest existed before and after this read and no client tried to delete it, the blob was lost.
    const bool still = co_await read_manifest(client, member, repository, digest);
    if (still && !erased_.contains(repository.text() + "@" + digest.text())) {
      violation("P2 violated: " + what + " is missing although its manifest exists: " + reason);
    }
  }
}

io::Task<void> ClusterClients::pull(Client& client) {
  const auto repository = draw_repository(client);
  const std::size_t member = draw_member(client);
  const auto shown = co_await read_tag(client, member, repository, draw_tag(client));
  if (shown) co_await read_blobs(client, draw_member(client), repository, *shown, false);
}

// ---- delete -----------------------------------------------------------------------------------------------------

io::Task<void> ClusterClients::delete_tag(Client& client) {
  const auto repository = draw_repository(client);
  const std::string tag = draw_tag(client);
  const std::size_t member = draw_member(client);
  const auto began = world_.now();
  Request<void> remove = [credentials = access(client), repository, tag](registry::Registry& registry) {
    return registry.delete_manifest(credentials, repository, oci::Reference(*oci::Tag::parse(tag)));
  };
  const auto answer = co_await members_.call<Result<void>>(member, std::move(remove));
  auto& history = tag_history(repository, tag);
  if (refused(answer)) {
    if (answer->error().code == ErrorCode::not_found) {
      record_operation(history, client, member, Operation::Kind::read, "", began, true);
    }
    co_return;
  }
  record_operation(history, client, member, Operation::Kind::remove, "", began, succeeded(answer));
}

io::Task<void> ClusterClients::delete_manifest(Client& client) {
  const auto repository = draw_repository(client);
  const auto shown = co_await read_any_tag(client, repository);
  if (shown) co_await erase(client, repository, *shown);
}

// Deletes a manifest, which also deletes all its tags in this repository.
io::Task<void> ClusterClients::erase(Client& client, oci::RepositoryName repository, oci::Digest digest) {
  const std::size_t member = draw_member(client);
  const auto began = world_.now();
  erased_.insert(repository.text() + "@" + digest.text());
  Request<void> remove = [credentials = access(client), repository, digest](registry::Registry& registry) {
    return registry.delete_manifest(credentials, repository, oci::Reference(digest));
  };
  const auto answer = co_await members_.call<Result<void>>(member, std::move(remove));
  auto& manifest = manifest_history(repository, digest);
  if (refused(answer)) {
    if (answer->error().code == ErrorCode::not_found) {
      record_operation(manifest, client, member, Operation::Kind::read, "", began, true);
    }
    co_return;
  }
  const bool known = succeeded(answer);
  record_operation(manifest, client, member, Operation::Kind::erase, std::string(present), began, known);
  for (std::uint64_t i = 0; i < tag_count_; ++i) {
    record_operation(tag_history(repository, tag_name(i)), client, member, Operation::Kind::erase, digest.text(), began,
                     known);
  }
}

// ---- main loop --------------------------------------------------------------------------------------------------

io::Task<void> ClusterClients::client_loop(Client& client) {
  while (client.done < operations_) {
    switch (client.random.below(18)) {
      case 0: co_await delete_tag(client); break;
      case 1: co_await delete_manifest(client); break;
      case 2:
      case 3: co_await retag(client); break;
      case 4:
      case 5:
      case 6: co_await pull(client); break;
      case 7:
      case 8: co_await race_conditional_puts(client); break;
      case 9: co_await mount(client); break;
      case 10: co_await check_repository_isolation(client); break;
      case 11: co_await push_index(client); break;
      case 12: co_await attach(client); break;
      case 13: co_await read_listings(client); break;
      default: co_await push_image(client); break;
    }
    if (blob_random_.one_in(8)) co_await loose_blob_operation(client);
    if (blob_random_.one_in(64)) co_await upload_again(client);
    ++client.done;
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(client.random.below(pause_ms)));
    if (!slept) co_return;
  }
}

// ---- final checks -----------------------------------------------------------------------------------------------

// Pulls every tag and everything that it references through every running member.
io::Task<void> ClusterClients::check_images(Client& client) {
  std::vector<std::string> tags;
  for (const auto& [name, history] : tags_) tags.push_back(name);
  for (std::size_t member = 0; member < members_.size(); ++member) {
    if (!members_.running(member)) continue;
    for (const auto& name : tags) {
      const std::size_t colon = name.find(':');
      const auto repository = *oci::RepositoryName::parse(name.substr(0, colon));
      const std::size_t before = tags_.at(name).operations().size();
      const auto shown = co_await read_tag(client, member, repository, name.substr(colon + 1));
      if (tags_.at(name).operations().size() == before) {
        violation(client.label(member) + ": the tag " + name + " cannot be read after all faults were healed");
      }
      if (!shown) continue;
      const bool found = co_await read_manifest(client, member, repository, *shown);
      if (!found)
        violation("P2 violated: " + client.label(member) + ": the manifest of " + name + " cannot be read by digest");
      co_await read_blobs(client, member, repository, *shown, true);
    }
    for (const auto& repository : repositories_) co_await check_lists(client, member, repository);
    co_await head_all_loose_blobs(client, member);
  }
}

void ClusterClients::check_histories() {
  for (const auto& [name, history] : tags_) {
    const auto reason = history.check();
    if (!reason.empty()) violation("P3 violated: the tag " + name + " has no linearizable history: " + reason);
  }
  for (const auto& [name, history] : manifests_) {
    const auto reason = history.check();
    if (!reason.empty())
      violation("P3 or P8 violated: the manifest " + name + " has no linearizable history: " + reason);
  }
  for (const auto& [name, history] : blobs_) {
    const auto reason = history.check();
    if (!reason.empty()) violation("P8 violated: the blob " + name + " has no linearizable history: " + reason);
  }
}

}  // namespace hansa::sim
