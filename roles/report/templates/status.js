// The file may be opened days after it was written, or stay open for days.
function showAge() {
  const minutes = Math.max(0, Math.floor((Date.now() - Date.parse(document.querySelector("time").dateTime)) / 60000));
  const [count, unit] = minutes < 120 ? [minutes, "minute"] : minutes < 2880 ? [minutes / 60, "hour"] : [minutes / 1440, "day"];
  const age = document.getElementById("age");
  const isOld = minutes >= 15;
  const text = minutes ? new Intl.RelativeTimeFormat("en").format(-Math.floor(count), unit) : "less than a minute ago";
  age.textContent = `, ${text}${isOld ? ". It may no longer be true" : ""}`;
  age.className = isOld ? "warning" : "";
}
showAge();
setInterval(showAge, 10000);
