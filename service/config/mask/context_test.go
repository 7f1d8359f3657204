package mask

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestDataIDNamesTheSecret(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	for _, c := range [][2]string{
		{"store.db.password", "«old-Lamp-17»"},
		{"SEATA_GROUP/store.db.password", "«a=b: c»\n"},
		{"jwt_SECRET.txt", "«QUJD\nREVG==»\n"},
		{"db.password.prod", "«hunter2»"},
		{"redis.auth", "«hunter2»"},
		{"mysql-root.txt", "«Qw7#pLm2Zx»\n"},
		{"mysql-root", "«x7Kq2RzB»"},
		{"mode", "Version2Config"},
		{"cluster", "default_tx_group2"},
		{"store.db.user", "seata"},
		{"store.db.password", "${DB_PASSWORD}"},
		{"security.tokenValidityInMilliseconds", "1800000"},
		{"token-service", "port=1"},
		{"shop-auth", "port: 1"},
		{"shop-token", "server.port=1"},
		{"db-secret", "user: app\npassword: «x»\n"},
		{"db-secret", `{"user":"app"}`},
		{"token-bucket.lua", "return 1"},
	} {
		name, text := c[0], withoutMarks(c[1])
		shown := m.Hide(name, text).Shown
		if shown != masked(c[1]) {
			t.Errorf("%s: got %q, want %q", name, shown, masked(c[1]))
		}
		if got, err := m.Fill("", name, shown, text); got != text {
			t.Errorf("%s: filled as %q with the error %v", name, got, err)
		}
	}
	if got, err := m.Fill("", "db.password", Token+"\n", "x"); got != "x" {
		t.Errorf("a newline after the mask gives %q and the error %v", got, err)
	}
}

// TestSecretsAndSettings also checks that each masked text can be edited.
func TestSecretsAndSettings(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	public, _ := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	for _, input := range []string{
		// Placeholders lead to secrets.
		"my:\n  db: «hunter2»\n  host: h\npassword: ${my.db}\n",
		"MY_DB=«hunter2»\nhost=h\npassword=${my-db}\n",
		"a: «hunter2»\nb: ${a}\npassword: «${b:x}»\n",
		"pw: '«hunter2»'\nurl: mysql://u:${pw}@db/shop\n",
		"host: h\ntoken-uri: ${host}/token\n",
		// Comments repeat masked keys.
		"api-encrypt:\n  request-key: «one»\n#  request-key: «two»\n#  algorithm: RSA\n",
		"url: mysql://u:«x»@a\n#url: mysql://b\n",
		// Names are compared without case and separators.
		"wx:\n  api-v3-key: «x»\n  API_V3_KEY: «y»\n  pay.key: «z»\n",
		"redis.auth=«x»\nsalt=«x»\npsw=«x»\nappcode=«x»\nauth-code=«x»\nsecreKey=«x»\nsiging-key=«x»\naes-key-value=«x»\nclient-passcode=«x»\nbasic.auth.user.info=«u:p»\n",
		"[redis]\nauth = \"«x»\"\nhost = \"h\"\n",
		"auth:\n  url: http://h/login\n  client-auth: need\ngroups.web: 1\nroutes:\n  auth: /auth/**\n",
		"filters:\n- AddRequestHeader=X-Api-Key, «hunter2»\n- AddRequestHeader=X-Env, prod\n",
		// Some values are secret under any name.
		"a: «sk-" + "proj-Ab1cd2EF3gh4ij5K»\nb: '«ghp_" + "0123456789abcdefABCDEF»'\nc: sk-learn-default-model\n",
		"a: «eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln»\n",
		"a: https://h/f?sv=1&sig=«Ab%2Fcd3fgh%3D»\nb: https://«0a1b2c»@o1.ingest.sentry.io/2\n",
		"map:\n  key: «7c1f0b9e4d2a48f6b3e5a9c07d1e2f38» # why\n# old: «Zq8xKv3LmW7pRt2YbN5cJh9D»\n",
		"a=«q7PzK+0vX/mL3wRb9TfYc2NhGd5sJu1E8aQ==»\n",
		"<a b=\"«Zq8xKv3LmW7pRt2YbN5cJh9D»\"/>\n",
		"namespace: 7c1f0b9e-4d2a-48f6-b3e5-a9c07d1e2f38\nmd5: 7c1f0b9e4d2a48f6b3e5a9c07d1e2f38\nimage: a@sha256:7c1f0b9e4d2a48f6b3e5a9c07d1e2f38\n",
		"a: " + base64.StdEncoding.EncodeToString(public) + "\npublic-key: Zq8xKv3LmW7pRt2YbN5cJh9D\n",
		"-----BEGIN CERTIFICATE-----\nZq8xKv3LmW7pRt2YbN5cJh9D\n-----END CERTIFICATE-----\n",
		"a: xxl-job-jdbc-http-rpc-v2\nb: ShardingSphereDataSourceFactory\nc: https://h.example/d/Zq8xKv3LmW7pRt2YbN5cJh9D\nd: 12345678901234567890123456\ne: xxxxxxxxxxxxxxxxxxxxxxxx\n",
		// Others are no secret under any name.
		"allow-credentials: true\npassword: ${MYSQL_PASSWORD} # 密码\ntoken: \"${A:${B:}}\"\nsecret: ''\n",
		"password: «${A:hunter2}»\ntoken: «${A} # was hunter2»\n",
		"token-name: Authorization\ntoken-uri: https://h/oauth/token\nprivate-key-path: classpath:a.pem\nsecret-url: «https://h/x»\n",
		"password\f«hunter2»\n",
	} {
		checkMarked(t, m, input)
		want := withoutMarks(input) + "z: 1\n"
		if got, err := m.Fill("", "a.yml", masked(input)+"z: 1\n", withoutMarks(input)); got != want {
			t.Errorf("got %q and the error %v, want %q", got, err, want)
		}
	}
	checkMarked(t, m, `{"redis":{"auth":"«x»"},"allowCredentials":true,"pw":"«y»","password":"${pw}","a":["«Zq8xKv3LmW7pRt2YbN5cJh9D»"]}`)
}

func TestUnparsedTextLeaksNothing(t *testing.T) {
	t.Parallel()
	const broken = "x: [\n"
	for _, text := range []string{
		"base: &pw LEAK\ndb:\n  password: *pw\n" + broken,
		"base: &pw\n  a: LEAK\ndb:\n  credentials: *pw\n" + broken,
		"env:\n- value: LEAK\n  name: DB_PASSWORD\n" + broken,
		"a: \"\\ud83d\\ude00\"\nbase: &pw LEAK\npassword: *pw\n",
		"a: \"x\u2028y\"\nbase: &pw LEAK\nb: 1\npassword: *pw\n",
		"{\n  // why\n  \"value\": \"LEAK\",\n  \"name\": \"DB_PASSWORD\",,\n}\n",
		`[{"value": "LEAK", "name": "DB_PASSWORD"}`,
		strings.Repeat("[", 200) + `{"value":"LEAK","name":"TOKEN"}` + strings.Repeat("]", 200),
	} {
		if got := newTestMasker(t).Hide("", text).Shown; strings.Contains(got, "LEAK") {
			t.Errorf("%q is shown as %q", text, got)
		}
	}
}

func TestRandomValuesAreRecognized(t *testing.T) {
	t.Parallel()
	const lower, upper, digits = "abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "0123456789"
	r := rand.New(rand.NewPCG(1, 2))
	for _, alphabet := range []string{digits + "abcdef", lower + digits, upper + digits, lower + upper, lower + upper + digits + "-_", lower + upper + digits + "+/"} {
		missed := 0
		for range 1000 {
			word := make([]byte, 32)
			for i := range word {
				word[i] = alphabet[r.IntN(len(alphabet))]
			}
			if len(findByLook("a: "+string(word))) == 0 {
				missed++
			}
		}
		if missed > 30 {
			t.Errorf("%d of 1000 values from %s stay visible", missed, alphabet)
		}
	}
}

// The files are as version 0.9.0 exported them.
func TestEarlierExportsApply(t *testing.T) {
	t.Parallel()
	for name, input := range map[string]string{
		"a.yml":       "allow-credentials: «true # why»\n# password: «${PW}»\nsalt: visible\ndb:\n- token: «${T}»\n  password: «x»\n- token: «${U}»\n  password: «y»\n",
		"a.toml":      "[db]\npassword = \"«${PW}»\"\nauth = \"visible\"\n",
		"a.xml":       "<a><password>«${PW}»</password></a>\n",
		"db.password": "visible",
	} {
		for _, edit := range []string{"", "# an edit\n"} {
			if got, err := newTestMasker(t).Fill("", name, edit+masked(input), withoutMarks(input)); got != edit+withoutMarks(input) {
				t.Errorf("%s: got %q and the error %v", name, got, err)
			}
		}
	}
}

func TestFillRejectsAGuess(t *testing.T) {
	t.Parallel()
	const pairs = "url: one\npassword: x\n#url: two\n#password: y\n#pool: 5\n"
	for _, c := range []struct{ current, file, wantError string }{
		{pairs, "#url: one\n#password: §\nurl: two\npassword: §\n", "commented one"},
		{pairs, "url: two\npassword: §\n", "commented one"},
		{pairs, "url: one\n#password: §\n#url: two\npassword: §\n", "commented one"},
		{"url: one\n#url: two\npassword: x\n#password: y\n", "#url: one\nurl: two\npassword: §\n#password: §\n", "commented one"},
		{"url: db://u:x@one\n#url: db://u:y@two\n", "url: db://u:§@two\n", "commented one"},
		{pairs, "url: three\npassword: §\n#url: two\n#password: §\npool: 5\n", ""},
		{pairs, "url: one\npassword: §\n", ""},
		{"pw: x\npassword: ${pw}\n", "pw: §\n", "not masked"},
	} {
		for name, separator := range map[string]string{"a.yml": ": ", "a.properties": "="} {
			write := strings.NewReplacer("§", Token, ": ", separator).Replace
			_, err := newTestMasker(t).Fill("", name, write(c.file), write(c.current))
			if (err == nil) != (c.wantError == "") || (err != nil && !strings.Contains(err.Error(), c.wantError)) {
				t.Errorf("%s: %q gives the error %v, want %q", name, c.file, err, c.wantError)
			}
		}
	}
}
