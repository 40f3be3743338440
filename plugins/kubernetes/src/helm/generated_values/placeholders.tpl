{{- /*
The placeholders of the functions that calls.rs rewrites. Each gets the list of a call's arguments, and prints a text that depends
on all of them and on nothing else but the run. pattern.rs knows their letters, and the marks of keys and hashes.
*/ -}}

{{- /* A short result may equal its placeholder. The arguments are the length, the shortest safe one, and the two letters, whose
cases differ so that `lower` and `upper` show. */ -}}
{{- define "formwork.letters" }}
  {{- if lt (index . 0) (index . 1) }}{{ <DOUBT> }}{{ end }}
  {{- repeat (index . 0) (ternary (index . 2) (index . 3) <FIRST>) }}
{{- end }}
{{- define "formwork.randAlphaNum" }}{{ include "formwork.letters" (list (first .) 5 "z" "K") }}{{ end }}
{{- define "formwork.randAlpha" }}{{ include "formwork.letters" (list (first .) 5 "w" "K") }}{{ end }}
{{- define "formwork.randAscii" }}{{ include "formwork.letters" (list (first .) 5 "x" "K") }}{{ end }}
{{- define "formwork.randNumeric" }}{{ include "formwork.letters" (list (first .) 8 "7" "3") }}{{ end }}
{{- define "formwork.randBytes" }}{{ include "formwork.letters" (list (first .) 4 "\xfe" "\x81") | b64enc }}{{ end }}
{{- define "formwork.randInt" }}{{ <DOUBT> }}{{ ternary (first .) (sub (last .) 1) <FIRST> }}{{ end }}
{{- define "formwork.uuidv4" }}
  {{- ternary "aaaaaaaa-aaaa-4aaa-8aaa-aaaaaaaaaaaa" "bbbbbbbb-bbbb-4bbb-9bbb-bbbbbbbbbbbb" <FIRST> }}
{{- end }}
{{- define "formwork.shuffle" }}
  {{- $length := len (splitList "" (first .)) }}
  {{- ternary (sha256sum (first .) | repeat $length | trunc $length) (repeat $length "k") <FIRST> }}
{{- end }}
{{- define "formwork.encryptAES" }}{{ if last . }}{{ toJson (append . <FIRST>) | sha256sum }}{{ end }}{{ end }}

{{- /*
Both times precede any date that a chart compares the present with, so such a comparison is no generated value. Each part that has
no fixed width is shorter in the first.
*/ -}}
{{- define "formwork.now" }}
  {{- <DOUBT> }}{{ ternary "2002-03-05T05:06:07.1Z" "2003-12-24T23:47:58.987654321+01:30" <FIRST> }}
{{- end }}
{{- /* These functions take the present in place of an argument that is not a time. */ -}}
{{- define "formwork.dateInZone" }}
  {{- $time := index . 1 }}
  {{- if not (has (typeOf $time) (list "time.Time" "*time.Time" "int" "int32" "int64")) }}
    {{- $time = include "formwork.now" 0 | toDate "2006-01-02T15:04:05Z07:00" }}
  {{- end }}
  {{- dateInZone (first .) $time (last .) }}
{{- end }}
{{- define "formwork.date_in_zone" }}{{ include "formwork.dateInZone" . }}{{ end }}
{{- define "formwork.date" }}{{ include "formwork.dateInZone" (append . "Local") }}{{ end }}
{{- define "formwork.htmlDate" }}{{ include "formwork.date" (prepend . "2006-01-02") }}{{ end }}
{{- define "formwork.htmlDateInZone" }}{{ include "formwork.dateInZone" (prepend . "2006-01-02") }}{{ end }}
{{- define "formwork.ago" }}{{ ternary "1" "22" <FIRST> }}{{ include "formwork.date" (prepend . "20060102150405") }}s{{ end }}

{{- define "formwork.mark" }}FWMARK{{ set . "isFirst" <FIRST> | toJson | b64enc }}FWEND{{ end }}
{{- /* The real functions print a fixed error for a longer password, and for a user's name with a colon. */ -}}
{{- define "formwork.bcrypt" }}
  {{- if gt (len (first .)) 72 }}{{ bcrypt (first .) }}
  {{- else }}$2a$10${{ include "formwork.mark" (dict "password" (first . | b64enc)) }}
  {{- end }}
{{- end }}
{{- define "formwork.htpasswd" }}
  {{- if contains ":" (first .) }}{{ htpasswd (first .) (last .) }}
  {{- else }}{{ first . }}:{{ include "formwork.bcrypt" (rest .) }}
  {{- end }}
{{- end }}
{{- define "formwork.genPrivateKey" }}{{ include "formwork.mark" (dict "type" (first .)) }}{{ "\n" }}{{ end }}
{{- /* The arguments are the name, the addresses, the hosts, the days, the issuer's certificate and the key. */ -}}
{{- define "formwork.certificate" }}
  {{- $key := default (include "formwork.genPrivateKey" (list "")) (index . 5) }}
  {{- $subject := dict "name" (index . 0) "addresses" (default list (index . 1)) "hosts" (default list (index . 2)) "days" (index . 3) }}
  {{- $mark := include "formwork.mark" (dict "subject" $subject "keys" (print (index . 4) $key | sha256sum)) }}
  {{- dict "Cert" (print $mark "\n") "Key" $key | toJson }}
{{- end }}
{{- define "formwork.genCA" }}{{ include "formwork.genCAWithKey" (append . "") }}{{ end }}
{{- define "formwork.genCAWithKey" }}{{ include "formwork.certificate" (list (first .) list list (index . 1) "" (last .)) }}{{ end }}
{{- define "formwork.genSelfSignedCert" }}{{ include "formwork.genSelfSignedCertWithKey" (append . "") }}{{ end }}
{{- define "formwork.genSelfSignedCertWithKey" }}{{ include "formwork.certificate" (concat (initial .) (list "" (last .))) }}{{ end }}
{{- define "formwork.genSignedCert" }}{{ include "formwork.genSignedCertWithKey" (append . "") }}{{ end }}
{{- define "formwork.genSignedCertWithKey" }}
  {{- include "formwork.certificate" (concat (slice . 0 4) (list (index . 4).Cert (last .))) }}
{{- end }}
{{- define "formwork.buildCustomCert" }}{{ dict "Cert" (first . | b64dec) "Key" (last . | b64dec) | toJson }}{{ end }}

{{- define "formwork.keys" }}
  {{- $all := list }}
  {{- range . }}{{ range $key, $_ := . }}{{ $all = append $all $key }}{{ end }}{{ end }}
  {{- toJson $all }}
{{- end }}
{{- /* Text would lose the types of the members, so they go into the first argument, and the text is their key there. */ -}}
{{- define "formwork.values" }}
  {{- $all := list }}
  {{- range last . }}{{ $all = append $all . }}{{ end }}
  {{- $_ := set (first .) "members" $all }}members
{{- end }}
