#include "cluster/managed_etcd/voter_survey.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/json_fields.h"
#include "base/strings.h"
#include "catalog/query/record_reads.h"
#include "cluster/managed_etcd/voter_registration.h"
#include "cluster/membership/member_names.h"

namespace hansa::managed_etcd {

struct SurveyMessage {  // A request or an answer.
  SeenRecords seen;
  bool wants_log = false;
  bool may_vote = false;
  RaftPosition log = {};
};

void for_fields(Is<SeenRecords> auto& seen, auto field) {
  field("node", seen.node);
  field("node_mod", seen.node_mod);
  field("watermark", seen.watermark);
}

void for_fields(Is<SurveyMessage> auto& message, auto field) {
  field("seen", message.seen);
  field.sparse("wants_log", message.wants_log);
  field.sparse("may_vote", message.may_vote);
  field.sparse("term", message.log.term);
  field.sparse("entry", message.log.index);
}

namespace {

constexpr io::Duration survey_deadline = std::chrono::seconds(3);  // An unreachable voter delays a start by this much.
// Reading a log takes up to a second, and the log does not change without a quorum.
constexpr io::Duration log_position_lifetime = std::chrono::seconds(15);

NodeRecords records_in(const SeenRecords& seen) {
  NodeRecords records;
  if (!seen.node.empty()) {
    records.node.emplace().value = seen.node;
    records.node->mod = seen.node_mod;
  }
  if (!seen.watermark.empty()) records.watermark.emplace().value = seen.watermark;
  return records;
}

// The first voter has no registration. A voter that has asked for its replacement counts until it has been removed.
bool is_voter(const std::optional<VoterRegistration>& registration, const std::vector<std::string>& endpoints) {
  return !registration || registration->state == RegistrationState::verified ||
         std::ranges::count(endpoints, registration->client_url) > 0;
}

}  // namespace

Result<std::vector<KnownMember>> read_known_members(meta::Snapshot& view, const std::vector<std::string>& endpoints) {
  std::vector<KnownMember> members;
  cluster::MemberNames names;
  const std::string prefix = catalog::keys::node("");
  const auto add = [&](const meta::KeyValue& stored, const catalog::NodeRecord& record) -> Result<void> {
    if (record.state == catalog::NodeState::gone) return {};
    members.push_back({.id = stored.key.substr(prefix.size()),
                       .name = {},
                       .address = record.addresses.peer,
                       .seen = {.node = stored.value, .node_mod = stored.mod, .watermark = {}}});
    names.add(members.back().id, record);
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_record<catalog::NodeRecord>(view, prefix, add));
  for (KnownMember& member : members) {
    member.name = names.of(member.id);
    HANSA_TRY(const auto registration, catalog::find_record<VoterRegistration>(view, registration_key(member.id)));
    member.is_voter = is_voter(registration, endpoints);
    HANSA_TRY(const auto watermark, view.get(catalog::keys::watermark(member.id)));
    if (watermark != nullptr) member.seen.watermark = watermark->value;
  }
  return members;
}

std::string explain_missing_quorum(const std::vector<SurveyedVoter>& voters) {
  std::vector<std::string> excluded, silent;
  for (const SurveyedVoter& voter : voters) {
    if (!voter.may_vote) (voter.answers ? excluded : silent).push_back(voter.name);
  }
  const bool is_final = 2 * excluded.size() >= voters.size();
  if (excluded.empty() || (!is_final && silent.empty())) return {};
  std::string text =
      fmt::format("The etcd data of {} is outdated or missing, as after a restore from a copy, and may not vote. ",
                  strings::join(excluded, " and "));
  if (is_final) text += "The other voters are too few, so the quorum will not return by itself. ";
  if (!silent.empty()) text += "First try to start " + strings::join(silent, " and ") + ", which may have newer data. ";
  const auto rank = [](const SurveyedVoter& one) { return std::tie(one.log.term, one.log.index, one.may_vote); };
  const SurveyedVoter& newest = *std::ranges::max_element(voters, {}, rank);
  if (newest.log.index == 0) {
    return text + "No voter that answers has usable data; see docs/how-to/undo-a-loss.md";
  }
  return text + fmt::format(
                    "{} and their etcd servers, and run `hansa cluster recover CONFIG` on {}, which has the newest "
                    "data{}. The command explains the options that it needs; see \"All machines were restored\" in "
                    "docs/how-to/recover-a-cluster.md",
                    silent.empty() ? "Stop all members" : "Otherwise stop all members", newest.name,
                    silent.empty() ? "" : " of those that answer");
}

io::Task<Result<io::PeerResponse>> VoterSurvey::answer(io::NodeId from, io::PeerRequest request) {
  HANSA_CO_TRY(const auto asked, decode_fields<SurveyMessage>(request.arguments, Strictness::complete));
  const auto members = co_await io::blocking(io::Pool::programs, [this] { return ports_.members(); });
  const auto known = std::ranges::find(members, from.value(), &KnownMember::id);
  KnownMember caller = known != members.end() ? *known : KnownMember{from.value(), from.value(), {}};
  HANSA_CO_RETURN_IF_ERROR(co_await retire_if_outdated(caller, asked.seen));
  auto describe = [this, &asked] { return describe_own_data(asked.wants_log); };
  HANSA_CO_TRY(const SurveyedVoter own, co_await io::blocking(io::Pool::programs, std::move(describe)));
  const SurveyMessage reply{.seen = std::move(caller.seen), .may_vote = own.may_vote, .log = own.log};
  co_return io::PeerResponse{.result = encode_fields(reply), .body = nullptr};
}

io::Task<std::vector<SurveyedVoter>> VoterSurvey::compare(bool wants_log) {
  auto voters = co_await io::blocking(io::Pool::programs, [this] { return ports_.members(); });
  std::erase_if(voters, [](const KnownMember& member) { return !member.is_voter; });
  std::vector<SurveyedVoter> results(voters.size());
  const auto own = std::ranges::find(voters, settings_.name, &KnownMember::id);
  io::TaskScope scope((co_await io::current_context()).executor());
  for (std::size_t i = 0; i < voters.size(); ++i) {
    if (voters[i].id != settings_.name) scope.spawn("survey a voter", ask(voters[i], wants_log, &results[i]));
  }
  co_await scope.join();
  if (own != voters.end()) {  // The answers may have changed this.
    auto describe = [this, wants_log] { return describe_own_data(wants_log); };
    const auto described = co_await io::blocking(io::Pool::programs, std::move(describe));
    results[static_cast<std::size_t>(own - voters.begin())] =
        described.value_or(SurveyedVoter{.name = {}, .answers = true});
  }
  for (std::size_t i = 0; i < voters.size(); ++i) results[i].name = voters[i].name;
  co_return results;
}

io::Task<std::string> VoterSurvey::explain() {
  const auto voters = co_await compare();
  if (explain_missing_quorum(voters).empty()) co_return std::string();
  co_return explain_missing_quorum(co_await compare(true));
}

io::Task<void> VoterSurvey::ask(KnownMember voter, bool wants_log, SurveyedVoter* result) {
  const SurveyMessage question{.seen = voter.seen, .wants_log = wants_log};
  io::PeerRequest request{.verb = voter_survey_verb, .arguments = encode_fields(question), .body = nullptr};
  const auto response = co_await io::with_deadline(survey_deadline, ports_.call(voter, std::move(request)));
  if (!response) co_return;
  const auto reply = decode_fields<SurveyMessage>(response->result, Strictness::complete);
  if (!reply) co_return;
  *result = {.name = {}, .answers = true, .may_vote = reply->may_vote, .log = reply->log};
  const auto judged = co_await retire_if_outdated(std::move(voter), reply->seen);
  if (!judged && judged.error().code != ErrorCode::cancelled) {
    ports_.log.warn("failed to compare this data directory with another member's", {{"error", judged.error().message}});
  }
}

io::Task<Result<void>> VoterSurvey::retire_if_outdated(KnownMember witness, SeenRecords seen) {
  auto is_old_copy = [this, &seen]() -> Result<bool> {
    HANSA_TRY(const SurveyedVoter own, describe_own_data(false));
    // No other voter could accept the replacement of the only one.
    if (!own.may_vote || std::ranges::count(ports_.members(), true, &KnownMember::is_voter) == 1) return false;
    HANSA_TRY(const LocalIdentity identity, ports_.identity());
    HANSA_TRY(const DataVerdict verdict, classify_data(identity, records_in(seen)));
    return verdict == DataVerdict::old_copy;
  };
  HANSA_CO_TRY(const bool old_copy, co_await io::blocking(io::Pool::programs, std::move(is_old_copy)));
  if (!old_copy) co_return {};
  // A quorum may have acknowledged changes that the witness lacks. The witness then records what only it has seen, and
  // raises the alarm "rewound".
  if (co_await ports_.has_leader()) co_return {};
  ports_.log.warn("this data directory is an old copy, so its etcd does not vote; keeping the data",
                  {{"member_with_newer_data", witness.name}});
  auto retire = [this] { return EtcdProcess(ports_.disk, ports_.clock, settings_).retire(); };
  co_return co_await io::blocking(io::Pool::programs, std::move(retire));
}

Result<SurveyedVoter> VoterSurvey::describe_own_data(bool wants_log) {
  SurveyedVoter own{.name = {}, .answers = true};
  EtcdProcess process(ports_.disk, ports_.clock, settings_);
  HANSA_TRY(const auto marker, read_marker(ports_.disk, settings_.data_dir));
  HANSA_TRY(const bool data, process.has_data());
  if (!data || !marker || marker->cluster != cluster_) return own;
  HANSA_TRY(const LocalIdentity identity, ports_.identity());
  own.may_vote = marker->disk == identity.disk && !process.is_retired();
  if (!wants_log) return own;
  const MutexLock guard(mutex_);
  if (!log_read_ || ports_.clock.monotonic() - *log_read_ > log_position_lifetime) {
    log_ = read_last_entry(ports_.disk, wal_directory(settings_)).value_or(RaftPosition());
    log_read_ = ports_.clock.monotonic();
  }
  own.log = log_;
  return own;
}

}  // namespace hansa::managed_etcd
