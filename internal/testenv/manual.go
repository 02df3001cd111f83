package testenv

import (
	"os/exec"
	"testing"
)

// opensslCertificates makes a CA, and certificates for nodes on this machine.
const opensslCertificates = `
openssl req -x509 -newkey rsa:2048 -nodes -days 365 -keyout ca.key -out ca.crt -subj "/CN=leat-ca"
for i in 1 2 3; do
  openssl req -newkey rsa:2048 -nodes -keyout node$i.key -out node$i.csr -subj "/CN=node$i"
  printf "subjectAltName=DNS:node$i,IP:127.0.0.1" > node$i.ext
  openssl x509 -req -in node$i.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 365 -out node$i.crt -extfile node$i.ext
done`

// OpenSSLCertificates makes certificates in a directory as users do who have a CA of their own: ca.crt, and nodeN.crt
// and nodeN.key for nodes 1 to 3. It needs openssl, see Tool.
func OpenSSLCertificates(t testing.TB, directory string) {
	t.Helper()
	Tool(t, "openssl")
	cmd := exec.Command("sh", "-ec", opensslCertificates)
	cmd.Dir = directory
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
