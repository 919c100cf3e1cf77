#include "cluster/managed_etcd/voter_registration.h"

#include "catalog/records/record_json.h"

namespace hansa::managed_etcd {
namespace {

constexpr std::string_view registration_prefix = "seat/";
constexpr std::size_t registrations_per_page = 1000;

// The stored name of each state.
constexpr std::pair<RegistrationState, std::string_view> state_names[] = {{RegistrationState::requested, "asked"},
                                                                          {RegistrationState::granted, "granted"},
                                                                          {RegistrationState::started, "taken"}};

std::string_view stored_name(RegistrationState state) {
  for (const auto& [value, name] : state_names) {
    if (value == state) return name;
  }
  return {};
}

RegistrationState parse_state(std::string_view text) {
  for (const auto& [value, name] : state_names) {
    if (name == text) return value;
  }
  return RegistrationState::unknown;
}

Result<RegistrationEntry> parse_entry(const meta::KeyValue& record) {
  RegistrationEntry registration{
      .node = record.key.substr(registration_prefix.size()), .record = {}, .mod = record.mod};
  HANSA_TRY(registration.record, catalog::decode<VoterRegistration>(record.value));
  return registration;
}

}  // namespace

std::string registration_key(const std::string& node) {
  return std::string(registration_prefix) + node;
}

std::string member_text(std::uint64_t id) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out;
  for (; id != 0; id /= 16) out.insert(out.begin(), digits[id % 16]);
  return out;
}

void for_fields(Is<VoterRegistration> auto& record, auto field) {
  field("op", record.operation);
  field("disk", record.disk);
  field("peer", record.peer_url);
  field("client", record.client_url);
  field("member", record.member);
  field("initial", record.initial);
  std::string state(stored_name(record.state));
  field("state", state);
  if constexpr (field.reads) record.state = parse_state(state);
}

static std::string write_voter_record(const VoterRegistration& record, std::string_view operation) {
  Json object = json_of(record);
  object.update(catalog::json::begin(operation));
  return format_json(object);
}

static Result<VoterRegistration> read_voter_record(std::string_view value) {
  auto record = decode_fields<VoterRegistration>(value, Strictness::complete);
  if (!record) return make_error(ErrorCode::corrupt, "failed to parse a stored voter registration");
  return record;
}

constinit const catalog::Codec<VoterRegistration> VoterRegistration::codec{"voter registration", write_voter_record,
                                                                           read_voter_record};

Result<std::vector<RegistrationEntry>> read_registrations(catalog::Snapshot& view) {
  std::vector<RegistrationEntry> out;
  while (true) {
    const std::string after = out.empty() ? std::string() : registration_key(out.back().node);
    HANSA_TRY(const auto records, view.range(registration_prefix, after, registrations_per_page));
    for (const auto& record : records) {
      HANSA_TRY(auto registration, parse_entry(record));
      out.push_back(std::move(registration));
    }
    if (records.size() < registrations_per_page) return out;
  }
}

Result<std::optional<RegistrationEntry>> read_registration(catalog::Snapshot& view, const std::string& node) {
  HANSA_TRY(const auto record, view.get(registration_key(node)));
  if (record == nullptr) return std::optional<RegistrationEntry>{};
  HANSA_TRY(auto registration, parse_entry(*record));
  return std::optional<RegistrationEntry>(std::move(registration));
}

Result<catalog::Plan> plan_registration(const catalog::Planning& planning, const std::string& node,
                                        VoterRegistration record, catalog::Revision mod) {
  HANSA_TRY(const auto now, planning.view.mod_of(registration_key(node)));
  if (now != mod)
    return make_error(ErrorCode::conflict, "the voter registration of node " + node + " changed concurrently");
  record.operation = planning.operation;
  meta::Commit commit{.operation = planning.operation, .compares = {}, .puts = {}, .deletes = {}};
  commit.compares.push_back({.key = registration_key(node), .equals = mod});
  commit.puts.push_back({.key = registration_key(node), .value = encode(record), .lease = 0});
  return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt};
}

}  // namespace hansa::managed_etcd
