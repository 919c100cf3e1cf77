// The client operations that test read leases. A lease makes a difference only in the moments around a write, and only
// if its reader lags, so random reads and random faults would rarely find a mistake (P3).
#include <chrono>

#include "base/io/wait.h"
#include "sim/workloads/cluster_clients.h"

namespace hansa::sim {

// Any read makes a member register as a reader, or renew its lease.
io::Task<void> ClusterClients::ask_for_lease(Client& client, std::size_t member) {
  Request<registry::NameList> list = [credentials = access(client)](registry::Registry& registry) {
    return registry.list_tags(credentials, mounts(), {});
  };
  co_await members_.call<Result<registry::NameList>>(member, std::move(list));
}

// A member registers only while it reaches all others, and a write often fails during random faults. So the members
// take their leases first, and most runs begin with a write whose only fault is a reader that is cut off.
io::Task<void> ClusterClients::begin_with_leases(Client& client) {
  constexpr int max_rounds = 5;
  if (members_.read_leases().settings.span == io::Duration::zero()) co_return;
  for (int round = 0; round < max_rounds && members_.leased_reads() < members_.size(); ++round) {
    for (std::size_t member = 0; member < members_.size(); ++member) co_await ask_for_lease(client, member);
    if (!co_await io::sleep_for(std::chrono::milliseconds(100))) co_return;
  }
  if (client.random.one_in(3)) co_return;
  const Image image = draw_image(client.random);
  const auto repository = draw_repository(client);
  if (!co_await push_part(client, repository, image)) co_return;
  co_await put_watched_tag(client, repository, draw_tag(client), image, true);
}

io::Task<Answer<registry::ManifestPushed>> ClusterClients::put_watched_tag(Client& client,
                                                                           oci::RepositoryName repository,
                                                                           std::string tag, Image image, bool cut_off) {
  const std::size_t reader = draw_member(client);
  co_await read_tag(client, reader, repository, tag);  // Takes or renews the lease.
  const bool leased = members_.read_leases().settings.span > io::Duration::zero();
  if (cut_off && leased && cuts_off_readers_ && members_.size() > 1) cut_off_reader(client, reader);
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  scope.spawn("watch a tag", watch_tag(client, reader, repository, tag, image));
  auto answer = co_await put_tag(client, repository, tag, image, std::nullopt, draw_other_member(client, reader));
  if (succeeded(answer)) co_await read_tag(client, reader, repository, tag);
  co_await scope.join();
  co_return answer;
}

// Once any response has revealed the write, the reader must show it too. A repetition of the write reveals it although
// it changes nothing, and so does the refusal of a conditional one.
io::Task<void> ClusterClients::watch_tag(Client& client, std::size_t reader, oci::RepositoryName repository,
                                         std::string tag, Image image) {
  constexpr std::uint64_t shortest_pause_us = 20'000;  // About the duration of a commit.
  constexpr std::uint64_t longest_pause_us = 320'000;
  if (client.random.one_in(4)) {
    if (!co_await io::sleep_for(std::chrono::microseconds(client.random.below(4 * shortest_pause_us)))) co_return;
    switch (client.random.below(3)) {
      case 0: co_await list_tags(client, draw_member(client), repository); break;
      case 1: co_await put_tag(client, repository, tag, image); break;
      default: co_await put_tag(client, repository, tag, image, std::string()); break;
    }
  } else {
    const std::size_t other = draw_other_member(client, reader);
    for (std::uint64_t pause = shortest_pause_us; pause <= longest_pause_us; pause *= 2) {
      if (!co_await io::sleep_for(std::chrono::microseconds(client.random.between(pause / 2, pause)))) co_return;
      const auto shown = co_await read_tag(client, other, repository, tag);
      if (shown == image.digest) break;
    }
  }
  co_await read_tag(client, reader, repository, tag);
}

std::size_t ClusterClients::draw_other_member(Client& client, std::size_t member) {
  if (members_.size() == 1) return member;
  return (member + client.random.between(1, members_.size() - 1)) % members_.size();
}

// Keeps the next write from the reader, and makes its lease last as long as the limit on drift allows.
void ClusterClients::cut_off_reader(Client& client, std::size_t reader) {
  members_.log(reader).info("cut off a reader");
  for (std::size_t i = 0; i < members_.size(); ++i) {
    members_.clock(i).set_drift(i == reader ? -members_.max_drift() : members_.max_drift());
  }
  members_.cut_from_metadata(reader);
  if (!client.random.one_in(4)) members_.cut_from_peers(reader);
  if (!client.random.one_in(8)) return;
  // The machine is suspended until its lease has ended, which its monotonic clock does not show.
  const io::Duration asleep = members_.read_leases().settings.span * 3 / 2;
  members_.executor(reader).pause(asleep);
  members_.clock(reader).stop_monotonic(asleep);
}

// Without this check, a cluster that never uses a lease would pass. Only some runs wait for it, because a reader that
// was revoked often pauses for long.
io::Task<void> ClusterClients::check_leases_resume(Client& client) {
  constexpr io::Duration timeout = std::chrono::minutes(3);
  const io::Duration span = members_.read_leases().settings.span;
  if (span == io::Duration::zero() || members_.read_leases().differ || !client.random.one_in(4)) co_return;
  const io::Duration end = world_.now() + timeout;
  for (std::size_t member = 0; member < members_.size(); ++member) {
    const std::uint64_t before = members_.leased_reads(member);
    while (members_.running(member)) {
      co_await ask_for_lease(client, member);
      if (members_.leased_reads(member) > before) break;
      if (world_.now() > end) {
        violation(client.label(member) + ": no read is answered under a lease after all faults were healed");
        co_return;
      }
      if (!co_await io::sleep_for(span / 2)) co_return;
    }
  }
}

}  // namespace hansa::sim
