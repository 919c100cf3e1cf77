#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <string>

#include "base/io/asio/testing/run_task.h"
#include "net/aws/credential_fetcher.h"
#include "net/aws/json_client.h"
#include "net/cloud/testing/scripted_server.h"
#include "net/cloud/testing/test_ports.h"
#include "net/cloud/timestamp.h"

namespace hansa::aws::credentials_test {
namespace {

using namespace std::chrono_literals;
using io::testing::must;
using io::testing::outcome;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

ServiceEndpoint service_in(std::string region) {
  ServiceEndpoint service;
  service.scope.region = std::move(region);
  return service;
}

class CredentialChain : public ::testing::Test {
 protected:
  // Returns "ACCESS SECRET TOKEN", or the description of the error.
  std::string fetch() {
    const auto found = ports.run(fetch_credentials(ports.ports(), service_in("eu-west-1")));
    if (!found) return outcome(found);
    return found->value.access_key + " " + found->value.secret_key + " " + found->value.session_token;
  }
  std::string in_an_hour() { return cloud::format_rfc3339(ports.clock.wall() + 1h); }
  void answer_json(const std::string& key) {
    server.answer(200, R"({"Code":"Success","AccessKeyId":")" + key +
                           R"(","SecretAccessKey":"s","Token":"t","Expiration":")" + in_an_hour() + "\"}");
  }
  void answer_sts(const std::string& action, const std::string& key) {
    env["AWS_ENDPOINT_URL_STS"] = server.url();
    server.answer(200, "<" + action + "Response><" + action + "Result><Credentials><AccessKeyId>" + key +
                           "</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
                           "<Expiration>" +
                           in_an_hour() + "</Expiration></Credentials></" + action + "Result></" + action +
                           "Response>");
  }
  void configure(const std::string& text) { env["AWS_CONFIG_FILE"] = ports.write_file("config", text); }
  void use_instance_metadata() { env = {{"AWS_EC2_METADATA_SERVICE_ENDPOINT", server.url()}}; }

  cloud::testing::ScriptedServer server;
  cloud::testing::TestPorts ports;
  std::map<std::string, std::string>& env = ports.environment;
};

TEST_F(CredentialChain, EnvironmentComesBeforeProfilesAndMustBeComplete) {
  EXPECT_THAT(fetch(), HasSubstr("found no AWS credentials"));
  configure("[default]\naws_access_key_id = profile\naws_secret_access_key = p\n");
  EXPECT_EQ(fetch(), "profile p ");
  env["AWS_ACCESS_KEY_ID"] = "variable";
  EXPECT_THAT(fetch(), HasSubstr("AWS_SECRET_ACCESS_KEY"));
  env["AWS_SECRET_ACCESS_KEY"] = "v\n";
  env["AWS_SESSION_TOKEN"] = "t";
  EXPECT_EQ(fetch(), "variable v t");
}

TEST_F(CredentialChain, CredentialsFileOverridesTheConfigFile) {
  env["AWS_PROFILE"] = "ci";
  EXPECT_THAT(fetch(), HasSubstr("\"ci\" does not exist"));
  configure(
      "[profile ci] ; comment\r\naws_access_key_id=old\r\naws_session_token = a#b= # comment\r\n"
      "s3 =\r\n  aws_session_token = nested\r\n[ci]\r\naws_session_token = no profile\r\n");
  env["AWS_SHARED_CREDENTIALS_FILE"] =
      ports.write_file("credentials", "# comment\n[ci]\nAWS_ACCESS_KEY_ID = new\n  aws_secret_access_key = s");
  EXPECT_EQ(fetch(), "new s a#b=");
}

TEST_F(CredentialChain, UnusableProfileIsAnErrorInsteadOfAnotherIdentity) {
  env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = server.url();
  configure("[default]\nsso_session = work\n");
  EXPECT_THAT(fetch(), HasSubstr("sso_session in the AWS profile \"default\" is not supported"));
  configure("[default]\ncredential_process = /bin/true\n");
  EXPECT_THAT(fetch(), HasSubstr("credential_process of the AWS profile"));
  configure("[default]\nrole_arn = a\nsource_profile = default\n");
  EXPECT_THAT(fetch(), HasSubstr("cycle"));
  configure("[default]\nrole_arn = a\n");
  EXPECT_THAT(fetch(), HasSubstr("needs source_profile"));
  for (const std::string key : {"source_profile", "credential_source", "web_identity_token_file"}) {
    configure("[default]\n" + key + " = a\n");
    EXPECT_THAT(fetch(), HasSubstr(key + " without role_arn"));
  }
  configure("[default]\nrole_arn = a\nsource_profile = b\ncredential_source = EcsContainer\n");
  EXPECT_THAT(fetch(), HasSubstr("both source_profile and credential_source"));
  configure("[profile other]\nmalformed\n[default]\naws_access_key_id hidden\n");
  EXPECT_THAT(fetch(), AllOf(HasSubstr("line 4 of the AWS config file"), Not(HasSubstr("hidden"))));
  configure("[default\n");
  EXPECT_THAT(fetch(), HasSubstr("line 1 of the AWS config file"));
  EXPECT_TRUE(server.requests().empty());
}

TEST_F(CredentialChain, ProfilesAreReadAsTheSdkForGoReadsThem) {
  for (const char* text : {
           "[default]\naws_access_key_id: a\naws_secret_access_key:b=\n",
           "[default]\naws_access_key_id = \"a\"\naws_secret_access_key = 'b='\t# comment\n",
           "\xEF\xBB\xBF[ profile\tdefault ]\naws_access_key_id = a\naws_secret_access_key = b=\n",
           "[default]\naws_session_token = old\n[profile default]\naws_access_key_id = a\naws_secret_access_key = b=\n"
           "[default]\naws_access_key_id = old\n[profile other]\nmalformed\n",
       }) {
    configure(text);
    EXPECT_EQ(fetch(), "a b= ") << text;
  }
}

TEST_F(CredentialChain, MfaMattersOnlyIfHansaAssumesTheRole) {
  configure("[default]\nmfa_serial = m\ncredential_process = \"/a b/login\" \"c\"\n");
  cloud::DriverPorts driver = ports.ports();
  std::string command;
  driver.shell = [&command](std::string line) -> io::Task<Result<io::Exit>> {
    command = line;
    co_return io::Exit{.output = R"({"Version":1,"AccessKeyId":"RUN","SecretAccessKey":"s"})", .diagnostics = {}};
  };
  EXPECT_EQ(must(ports.run(fetch_credentials(driver, service_in("eu-west-1")))).value.access_key, "RUN");
  EXPECT_EQ(command, "\"/a b/login\" \"c\"");
  configure("[default]\nmfa_serial = m\nrole_arn = a\nsource_profile = b\n");
  EXPECT_THAT(fetch(), HasSubstr("mfa_serial in the AWS profile"));
}

TEST_F(CredentialChain, RolesAreAssumedFromTheSourceOutwards) {
  configure(
      "[default]\nrole_arn = outer\nsource_profile = middle\nexternal_id = x\n"
      "[profile middle]\nrole_arn = inner\nsource_profile = base\n"
      "[profile base]\naws_access_key_id = BASE\naws_secret_access_key = s\n");
  answer_sts("AssumeRole", "INNER");
  answer_sts("AssumeRole", "OUTER");
  EXPECT_EQ(fetch(), "OUTER s t");
  EXPECT_THAT(server.requests(),
              ElementsAre(AllOf(HasSubstr("Credential=BASE/"), HasSubstr("/eu-west-1/sts/"), HasSubstr("Arn=inner")),
                          AllOf(HasSubstr("Credential=INNER/"), HasSubstr("Arn=outer"), HasSubstr("ExternalId=x"))));
}

TEST_F(CredentialChain, WebIdentityIsExchangedWithoutASignatureAndRetried) {
  env["AWS_WEB_IDENTITY_TOKEN_FILE"] = ports.write_file("token", "a.b.c\n");
  env["AWS_ROLE_ARN"] = "arn:aws:iam::1:role/r";
  server.answer(400, "<ErrorResponse><Error><Code>IDPCommunicationError</Code></Error></ErrorResponse>");
  answer_sts("AssumeRoleWithWebIdentity", "WEB");
  EXPECT_EQ(fetch(), "WEB s t");
  EXPECT_THAT(server.requests().at(1), AllOf(HasSubstr("WebIdentityToken=a.b.c&"), Not(HasSubstr("Authorization")),
                                             HasSubstr("RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fr")));
  server.answer(403, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>No.</Message></Error></ErrorResponse>");
  EXPECT_THAT(fetch(), AllOf(HasSubstr("role/r"), HasSubstr("AccessDenied: No."), Not(HasSubstr("a.b.c"))));
}

TEST_F(CredentialChain, ContainerTokenGoesOnlyToALocalOrEncryptedEndpoint) {
  env["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = ports.write_file("token", "pod-token");
  env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://127.0.0.1.example.com/";
  EXPECT_THAT(fetch(), HasSubstr("must use https"));
  env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = server.url() + "/v1/credentials?id=1";
  answer_json("POD");
  EXPECT_EQ(fetch(), "POD s t");
  EXPECT_THAT(server.requests(),
              ElementsAre(AllOf(StartsWith("GET /v1/credentials?id=1 "), HasSubstr("Authorization: pod-token\r\n"))));
}

TEST_F(CredentialChain, InstanceMetadataUsesASessionToken) {
  use_instance_metadata();
  server.answer(200, "session");
  server.answer(200, "registry\n");
  answer_json("EC2");
  EXPECT_EQ(fetch(), "EC2 s t");
  const auto with_token = HasSubstr("X-aws-ec2-metadata-token: session\r\n");
  EXPECT_THAT(server.requests(),
              ElementsAre(StartsWith("PUT /latest/api/token "), with_token,
                          AllOf(StartsWith("GET /latest/meta-data/iam/security-credentials/registry "), with_token)));
}

TEST_F(CredentialChain, InstanceMetadataFallsBackToVersionOneUnlessForbidden) {
  use_instance_metadata();
  server.answer(405);
  server.answer(200, "registry");
  answer_json("EC2");
  EXPECT_EQ(fetch(), "EC2 s t");
  env["AWS_EC2_METADATA_V1_DISABLED"] = "true";
  server.answer(405);
  EXPECT_THAT(fetch(), HasSubstr("found no AWS credentials"));
  EXPECT_EQ(server.requests().size(), 4U);
}

// The service and the container's credential endpoint are separate servers.
class SignedCall : public CredentialChain {
 protected:
  void SetUp() override { env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = server.url(); }
  std::string call() { return outcome(ports.run(client.call("Get", nlohmann::json::object(), {.attempts = 1}))); }

  cloud::testing::ScriptedServer service;
  JsonClient client{ports.ports(),
                    {.target = must(resolve_target({.service = "svc", .endpoint = {service.url(), "the.endpoint"}},
                                                   must(Environment::load(ports.ports()))))},
                    {.version = "1.1", .target_prefix = "Svc", .exceptions = {}}};
};

TEST_F(SignedCall, RejectedCredentialsAreReplacedAndTheRequestIsRepeated) {
  answer_json("OLD");
  service.answer(200, "{}");
  EXPECT_EQ(call(), "ok");
  ports.clock.advance(1min);
  server.answer(200, R"({"AccessKeyId":"NEW","SecretAccessKey":"other"})");
  service.answer(400, R"({"__type":"com.amazon#ExpiredTokenException"})");
  service.answer(200, "{}");
  EXPECT_EQ(call(), "ok");
  EXPECT_THAT(service.requests(), ElementsAre(HasSubstr("X-Amz-Target: Svc.Get"), HasSubstr("Credential=OLD/"),
                                              HasSubstr("Credential=NEW/")));
}

TEST_F(SignedCall, TimestampsFollowTheClockOfTheService) {
  answer_json("KEY");
  service.answer(400, R"({"__type":"InvalidSignatureException"})", "Date: Sun, 01 Jun 2014 12:00:00 GMT\r\n");
  service.answer(200, "{}");
  service.answer(200, "{}");
  EXPECT_EQ(call(), "ok");
  EXPECT_EQ(call(), "ok");
  const auto corrected = HasSubstr("X-Amz-Date: 20140601T12");
  EXPECT_THAT(service.requests(), ElementsAre(Not(corrected), corrected, corrected));
}

TEST_F(SignedCall, ErrorOmitsTheRequestThatTheServiceRepeats) {
  env = {{"AWS_ACCESS_KEY_ID", "a"}, {"AWS_SECRET_ACCESS_KEY", "b"}};
  service.answer(400, R"({"__type":"InvalidSignatureException","message":"No match.\n\nx-amz-security-token:SECRET"})");
  EXPECT_THAT(call(), AllOf(StartsWith("unauthenticated"), HasSubstr("No match."), HasSubstr("AWS_ACCESS_KEY_ID"),
                            Not(HasSubstr("security-token"))));
  EXPECT_EQ(service.requests().size(), 1U);
}

TEST(ServiceEndpoint, OwnSettingsComeBeforeTheEnvironment) {
  std::map<std::string, std::string> variables;
  const Environment environment{.variable = [&](const std::string& name) { return variables[name]; }, .profiles = {}};
  TargetSettings settings{.service = "dynamodb", .region = {"", "cache.region"}, .endpoint = {"", "cache.endpoint"}};
  const auto url = [&] { return must(resolve_target(settings, environment)).endpoint.url(); };
  EXPECT_THAT(outcome(resolve_target(settings, environment)), HasSubstr("set cache.region or AWS_REGION"));
  variables["AWS_REGION"] = "cn-north-1";
  EXPECT_EQ(url(), "https://dynamodb.cn-north-1.amazonaws.com.cn");
  settings.region.value = "us-east-2";
  variables["AWS_USE_FIPS_ENDPOINT"] = "true";
  EXPECT_EQ(url(), "https://dynamodb-fips.us-east-2.amazonaws.com");
  variables["AWS_ENDPOINT_URL"] = "http://all";
  EXPECT_EQ(url(), "http://all");
  variables["AWS_ENDPOINT_URL_DYNAMODB"] = "http://one";
  EXPECT_EQ(url(), "http://one");
  settings.endpoint.value = "own:8000";
  EXPECT_EQ(url(), "https://own:8000");
  variables["AWS_CA_BUNDLE"] = "/ca.pem";
  EXPECT_THAT(must(resolve_target(settings, environment)).tls.ca_files, ElementsAre("/ca.pem"));
}

class Endpoints : public CredentialChain {
 protected:
  std::string url_of(const std::string& service, const std::string& region = "eu-west-1") {
    const auto target =
        resolve_target({.service = service, .region = {region, "region"}}, must(Environment::load(ports.ports())));
    return target ? target->endpoint.url() : outcome(target);
  }
};

TEST_F(Endpoints, AServicesSectionComesBetweenTheVariablesAndTheProfilesEndpoint) {
  configure(
      "[default]\nendpoint_url = http://all\nservices = own\n[services own]\ns3 =\n  endpoint_url = http://minio:9000\n"
      "secrets_manager =\n  endpoint_url = http://vault\n");
  EXPECT_EQ(url_of("s3"), "http://minio:9000");
  EXPECT_EQ(url_of("secretsmanager"), "http://vault");
  EXPECT_EQ(url_of("sts"), "http://all");
  env["AWS_ENDPOINT_URL"] = "http://shared";
  env["AWS_ENDPOINT_URL_SECRETS_MANAGER"] = "http://secrets";
  EXPECT_EQ(url_of("s3"), "http://shared");
  EXPECT_EQ(url_of("secretsmanager"), "http://secrets");
  env["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] = "true";
  EXPECT_EQ(url_of("s3"), "https://s3.eu-west-1.amazonaws.com");
}

TEST_F(Endpoints, AMistakeIsRefusedInsteadOfLeadingToAmazon) {
  configure("[default]\nservices = own\n");
  EXPECT_THAT(url_of("s3"), HasSubstr("needs the section [services own]"));
  configure("[default]\nservices = own\n[services own]\ns3\n");
  EXPECT_THAT(url_of("s3"), HasSubstr("line 4 of the AWS config file"));
  configure("[default]\nuse_fips_endpoint = yes\n");
  EXPECT_THAT(url_of("s3"), AllOf(HasSubstr("use_fips_endpoint"), HasSubstr("true, false")));
  env["AWS_PROFILE"] = "mistyped";
  EXPECT_THAT(url_of("sts"), HasSubstr("\"mistyped\" does not exist"));
  env["AWS_ENDPOINT_URL"] = "http://shared";
  EXPECT_EQ(url_of("sts"), "http://shared");
}

// The expected hosts are those of the AWS SDK for Go.
TEST_F(Endpoints, DualStackAndFipsApplyToEveryService) {
  env["AWS_USE_DUALSTACK_ENDPOINT"] = "true";
  EXPECT_EQ(url_of("sts"), "https://sts.eu-west-1.api.aws");
  EXPECT_EQ(url_of("dynamodb", "cn-north-1"), "https://dynamodb.cn-north-1.api.amazonwebservices.com.cn");
  EXPECT_EQ(url_of("ecr", "us-east-1"), "https://ecr.us-east-1.api.aws");
  EXPECT_EQ(url_of("secretsmanager", "us-east-1"), "https://secretsmanager.us-east-1.amazonaws.com");
  env["AWS_USE_FIPS_ENDPOINT"] = "true";
  EXPECT_EQ(url_of("sts", "us-gov-east-1"), "https://sts-fips.us-gov-east-1.api.aws");
  EXPECT_EQ(url_of("ecr", "us-east-1"), "https://ecr-fips.us-east-1.api.aws");
  env["AWS_USE_DUALSTACK_ENDPOINT"] = "false";
  EXPECT_EQ(url_of("sts", "us-gov-east-1"), "https://sts.us-gov-east-1.amazonaws.com");
  EXPECT_EQ(url_of("ecr", "us-east-1"), "https://api.ecr-fips.us-east-1.amazonaws.com");
}

}  // namespace
}  // namespace hansa::aws::credentials_test
